package lvm

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Command runs a program on this node and returns its standard output. Its methods run LVM reports
// without taking locks, so they work while DLM is blocked.
type Command func(ctx context.Context, argv ...string) (string, error)

// report runs an LVM report command and returns the rows that have all columns. Only the last column may
// contain a comma.
func (run Command) report(ctx context.Context, program, columns string, options ...string) (rows [][]string, err error) {
	text, err := run(ctx, slices.Concat([]string{program, "--nolocking", "--shared", "--noheadings", "--binary", "--separator", ",", "-o", columns}, options)...)
	n := strings.Count(columns, ",") + 1
	for line := range strings.Lines(text) {
		if row := strings.SplitN(strings.TrimSpace(line), ",", n); len(row) == n {
			rows = append(rows, row)
		}
	}
	return rows, err
}

// Groups returns the names of the volume groups that DLM protects.
func (run Command) Groups(ctx context.Context) (names []string, err error) {
	rows, err := run.report(ctx, "vgs", "vg_name,vg_lock_type", "-S", "vg_lock_type=dlm")
	for _, row := range rows {
		names = append(names, row[0])
	}
	return names, err
}

// State is the state of a logical volume on this node.
type State struct {
	Group, Name  string
	Active, Open bool
}

// States returns the volumes of the groups that DLM protects.
func (run Command) States(ctx context.Context) (states []State, err error) {
	rows, err := run.report(ctx, "lvs", "vg_name,lv_name,lv_active_locally,lv_device_open", "-S", "vg_lock_type=dlm")
	for _, f := range rows {
		states = append(states, State{f[0], f[1], f[2] == "1", f[3] == "1"})
	}
	return states, err
}

// PhysicalVolume is an LVM physical volume. Group is empty if it belongs to no volume group.
type PhysicalVolume struct{ Group, GroupUUID, LockType, SystemID, Device string }

// PhysicalVolumes returns all physical volumes that pvs lists, with their volume groups.
func (run Command) PhysicalVolumes(ctx context.Context) (all []PhysicalVolume, err error) {
	rows, err := run.report(ctx, "pvs", "vg_name,vg_uuid,vg_lock_type,vg_systemid,pv_name")
	for _, f := range rows {
		all = append(all, PhysicalVolume{f[0], f[1], f[2], f[3], f[4]})
	}
	return all, err
}

// SharedDevice is a physical volume of a shared group. Cluster is the cluster name stored in a DLM group,
// and is empty for sanlock.
type SharedDevice struct{ Group, Cluster, Device string }

// SharedDevices returns the devices of all shared groups, including those that the devices file hides.
func (run Command) SharedDevices(ctx context.Context, hasDevicesFile bool) (all []SharedDevice, err error) {
	var options []string
	if hasDevicesFile {
		options = []string{"--devicesfile", ""}
	}
	rows, err := run.report(ctx, "pvs", "vg_name,vg_lock_type,vg_lock_args,pv_name", options...)
	for _, f := range rows {
		switch _, cluster, _ := strings.Cut(f[2], ":"); f[1] { // vg_lock_args is VERSION:CLUSTER
		case "dlm":
			all = append(all, SharedDevice{f[0], cluster, f[3]})
		case "sanlock":
			all = append(all, SharedDevice{f[0], "", f[3]})
		}
	}
	return all, err
}

var skippedGroup = regexp.MustCompile(`(?i)skipping clustered (?:VG|volume group) ([\w+.-]*[\w+-])`)

// ClusteredGroups returns the volume groups that were created for clvmd. It parses a warning, because LVM
// skips such groups and then fails.
func (run Command) ClusteredGroups(ctx context.Context) (names []string) {
	text, _ := run(ctx, "sh", "-c", "vgs --nolocking -o vg_name 2>&1")
	for _, match := range skippedGroup.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	return names
}

// Layout lists the physical volumes of shared groups. Its keys are both "group" and "group/volume".
type Layout map[string][]string

// Layout reads which physical volumes hold the volumes of all shared groups. Like List, it takes no lock.
func (sh Shell) Layout(ctx context.Context) (Layout, error) {
	run := Command(func(ctx context.Context, argv ...string) (string, error) {
		return sh(ctx, environment+strings.Join(argv, " ")+" || [ $? = 5 ]")
	})
	rows, err := run.report(ctx, "pvs", "vg_name,lv_name,pv_name", "-S", "'vg_lock_type=dlm || vg_lock_type=sanlock'")
	layout := Layout{}
	for _, f := range rows {
		for _, key := range []string{f[0], f[0] + "/" + f[1]} {
			if cluster.InDev(f[2]) && !slices.Contains(layout[key], f[2]) {
				layout[key] = append(layout[key], f[2])
			}
		}
	}
	return layout, err
}

// Devices returns the physical volumes of a logical volume. If the volume is built from hidden volumes,
// as a thin volume is, Devices returns the physical volumes of the whole group.
func (l Layout) Devices(v Volume) []string {
	if own := l[v.String()]; len(own) > 0 {
		return own
	}
	return l[v.Group]
}
