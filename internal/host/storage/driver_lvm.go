package storage

import (
	"context"
	"slices"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// lvmDriver handles the logical volumes of shared volume groups. The device of such a volume exists only
// on the node that runs the VM, so the health probes check its physical volumes instead.
type lvmDriver struct{}

func (lvmDriver) name() string { return "lvm" }

// lvmReports is the probe target for LVM's report commands, lvs and pvs. While they hang, the physical
// volumes of an inactive logical volume are unknown, so the commands themselves are probed instead.
var lvmReports = Target{Need: cluster.Need{Kind: cluster.NeedDevice, Name: "scan of LVM"}, Driver: "lvm"}

func (lvmDriver) locate(ctx context.Context, s *Survey, d domxml.Disk) (Location, bool) {
	if !cluster.InDev(d.Path()) || !lvm.Enabled(s.Root) {
		return Location{}, false
	}
	here, active := blockDriver{}.locate(ctx, s, d)
	all, err := s.logicalVolumes(ctx)
	v, ok := all.Find(d.Path())
	switch {
	case err != nil && active:
		return Location{Targets: here.Targets, Device: here.Device, Unshareable: err}, true
	case err != nil:
		return Location{Err: err}, true
	case !ok:
		return Location{}, false
	case active:
		return Location{Targets: locked(here.Targets), Device: here.Device, Unshareable: v.CheckShareable()}, true
	}
	layout, err := once(s, "pvs", func() (lvm.Layout, error) {
		return guard(ctx, s, lvmReports, 2*s.Limit, func() (lvm.Layout, error) { return lvm.Local.Layout(ctx) })
	})
	l := Location{Err: err, Device: v.ID(), Unshareable: v.CheckShareable()}
	for _, device := range layout.Devices(v) {
		below, _ := blockDriver{}.locate(ctx, s, domxml.Disk{Source: domxml.Source{Dev: device}})
		l.Targets = append(l.Targets, locked(below.Targets)...)
	}
	return l, true
}

// locked marks the targets of a shared logical volume.
func locked(targets []Target) []Target {
	for i := range targets {
		targets[i].Locked = true
	}
	return targets
}

func (s *Survey) logicalVolumes(ctx context.Context) (lvm.Volumes, error) {
	if !lvm.Enabled(s.Root) {
		return nil, nil
	}
	return once(s, "lvs", func() (lvm.Volumes, error) {
		return guard(ctx, s, lvmReports, 2*s.Limit, func() (lvm.Volumes, error) { return lvm.Local.List(ctx) })
	})
}

// CheckReleasable returns an error if other nodes could not use the images of a VM even after the VM has
// stopped on this node.
func (s *Survey) CheckReleasable(ctx context.Context, images []domxml.Disk) error {
	if !slices.ContainsFunc(images, func(d domxml.Disk) bool { return cluster.InDev(d.Path()) }) {
		return nil
	}
	all, _ := s.logicalVolumes(ctx) // The error is ignored here, because Survey.Locate reports it.
	var own lvm.Volumes
	for _, image := range images {
		if v, ok := all.Find(image.Path()); ok {
			own = append(own, v)
		}
	}
	return all.CheckReleasable(s.Root, own)
}

func (lvmDriver) probe(ctx context.Context, _ string, _ Target) error {
	_, err := lvm.Local.List(ctx)
	return err
}
