// Package lvm finds and activates the logical volumes of shared volume groups, whose lock
// manager is DLM or sanlock. lvmlockd does all locking. Local groups are never touched.
package lvm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/proc"
)

// Shell runs a Bourne shell script on a node and returns its standard output.
type Shell func(ctx context.Context, script string) (string, error)

// environment is prepended to every script, because the PATH of an SSH login may lack the sbin
// directories.
const environment = "export LC_ALL=C LVM_SUPPRESS_FD_WARNINGS=1 PATH=$PATH:/usr/sbin:/sbin; "

const lockspaceDir = "/sys/kernel/dlm"

// Local is the Shell of this node.
var Local Shell = runLocally

func runLocally(ctx context.Context, script string) (string, error) {
	stdout, stderr := proc.Head(16<<20), proc.Tail(1024)
	cmd := exec.Command("/bin/sh", "-c", script)
	cmd.Stdout, cmd.Stderr = stdout, stderr
	if err := proc.Run(ctx, cmd); err != nil {
		return "", fmt.Errorf("%w: %s", err, stderr)
	}
	return stdout.Raw(), nil
}

// Enabled reports whether this node has lvmlockd and a lock manager. It runs no program, so it is cheap
// on clusters without shared groups. root is empty except in tests.
func Enabled(root string) bool {
	hasManager := exists(root+lockspaceDir) || exists(root+"/run/sanlock/sanlock.sock")
	return hasManager && exists(root+"/run/lvm/lvmlockd.socket")
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Volume is a logical volume, or all volumes of a group if Name is empty.
type Volume struct {
	Group, Name string
	uuid        string // UUIDs of the group and the volume, concatenated as in device mapper
	attributes  string // lv_attr; see lvs(8)
	pool        string // the thin pool; empty unless this is a thin volume
}

func (v Volume) String() string { return strings.TrimSuffix(v.Group+"/"+v.Name, "/") }

// ID returns the identity that the volume's device has while it is active.
func (v Volume) ID() blockdev.ID { return blockdev.VolumeID(v.uuid) }

// mappedGroup matches the volume group in the name of a device-mapper device, where its hyphens are doubled.
var mappedGroup = regexp.MustCompile(`^(?:[^-]|--)+`)

// Locked reports whether a device is an active volume of a shared group. Unlike List, it does not read the storage.
func Locked(root string, d blockdev.Device) bool {
	v := Volume{Group: strings.ReplaceAll(mappedGroup.FindString(d.Attribute("dm/name")), "--", "-")}
	return strings.HasPrefix(d.Attribute("dm/uuid"), "LVM-") && (exists(root+v.lockspace()) || exists(root+v.leaseDevice()))
}

func (v Volume) mapperName() string {
	return strings.ReplaceAll(v.Group, "-", "--") + "-" + strings.ReplaceAll(v.Name, "-", "--")
}

// Active reports whether the volume, or any volume of the group, is active on this node.
// It does not access the storage. root is empty except in tests.
func (v Volume) Active(root string) bool { return len(v.Devices(root)) > 0 }

// Devices returns the paths of the devices that make Active true.
func (v Volume) Devices(root string) []string {
	pattern := root + "/dev/mapper/" + v.mapperName()
	if v.Name == "" {
		pattern += `[^\-]*`
	}
	devices, _ := filepath.Glob(pattern)
	return slices.DeleteFunc(devices, func(d string) bool { return d == root+v.leaseDevice() })
}

// plain matches the lv_attr of a linear or striped volume. Such a volume has no volume type and no target
// type. Its allocation policy is in lower case; during pvmove it is in upper case.
var plain = regexp.MustCompile(`^-[wrR][acinl](...-.*)?$`)

// CheckShareable returns an error if the volume must not be active on two nodes. LVM 2.03.16 allows
// shared activation of a volume that has snapshots or is being moved by pvmove, although writes would
// corrupt data.
func (v Volume) CheckShareable() error {
	switch a := v.attributes + "   "; {
	case plain.MatchString(v.attributes):
		return nil
	case a[0] == 'o' || a[0] == 'O':
		return fmt.Errorf("logical volume %s has an LVM snapshot, so it cannot be active on two nodes; remove the snapshot first", v)
	case strings.ContainsAny(a[2:3], "ACILN"):
		return fmt.Errorf("pvmove is moving logical volume %s, so it cannot be active on two nodes; wait until the move has ended", v)
	}
	return fmt.Errorf("logical volume %s is neither linear nor striped, so it cannot be active on two nodes", v)
}

// Volumes is a list of logical volumes in shared volume groups.
type Volumes []Volume

// CheckReleasable returns an error if deactivating the volumes in `own` would not free them for another node.
// lvmlockd locks a thin pool as a whole, for as long as any of its volumes is active. vs must list all shared
// volumes. root is empty except in tests.
func (vs Volumes) CheckReleasable(root string, own Volumes) error {
	for _, v := range own {
		for _, other := range vs {
			samePool := v.pool != "" && other.pool == v.pool && other.Group == v.Group
			if samePool && !slices.Contains(own, other) && other.Active(root) {
				return fmt.Errorf("logical volume %s is in the thin pool %s/%s, which %s keeps locked on this node; "+
					"stop the other users of the pool first, or give the VM a pool of its own", v, v.Group, v.pool, other)
			}
		}
	}
	return nil
}

// listLine matches a line of the lvs output in List. It accepts only the characters that LVM allows in
// names, so names need no quoting in scripts.
var listLine = regexp.MustCompile(`^(?:dlm|sanlock):([\w+.][\w+.-]*):([\w+.][\w+.-]*):([^:]+):([^:]+):([^:\s]+)(?::\[?([\w+.-]*)\]?)?$`)

// List returns the volumes of all shared groups. It takes no lock, so it works during DLM recovery.
// A group that lvs cannot read (exit status 5) is left out and does not affect the others.
func (sh Shell) List(ctx context.Context) (Volumes, error) {
	out, err := sh(ctx, environment+"lvs --readonly --shared --reportformat basic --noheadings --separator : -o vg_lock_type,vg_name,lv_name,vg_uuid,lv_uuid,lv_attr,pool_lv || [ $? = 5 ]")
	if err != nil {
		return nil, fmt.Errorf("cannot list the logical volumes: %s", oneLine(err))
	}
	var volumes Volumes
	for line := range strings.Lines(out) {
		if line = strings.TrimSpace(line); !strings.HasPrefix(line, "dlm:") && !strings.HasPrefix(line, "sanlock:") {
			continue
		}
		f := listLine.FindStringSubmatch(line)
		if f == nil {
			return nil, fmt.Errorf("cannot parse the output of lvs: %q", line)
		}
		v := Volume{Group: f[1], Name: f[2], uuid: strings.ReplaceAll(f[3]+f[4], "-", ""), attributes: f[5]}
		if v.attributes[0] == 'V' {
			v.pool = f[6]
		}
		volumes = append(volumes, v)
	}
	return volumes, nil
}

// Find returns the volume that a device path names. The path need not exist.
func (vs Volumes) Find(path string) (Volume, bool) {
	for _, v := range vs {
		names := []string{"/dev/" + v.String(), "/dev/mapper/" + v.mapperName(),
			"/dev/disk/by-id/dm-name-" + v.mapperName(), "/dev/disk/by-id/dm-uuid-LVM-" + v.uuid}
		if slices.Contains(names, filepath.Clean(path)) {
			return v, true
		}
	}
	return Volume{}, false
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
