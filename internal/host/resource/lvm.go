package resource

import (
	"context"
	"errors"
	"slices"
	"time"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/cluster"
)

// inquorateRelease is the timeout for deactivating a volume on a node without quorum, where DLM does not
// answer.
const inquorateRelease = 3 * time.Second

// sharedVolumes lists the logical volumes of shared volume groups.
func (t *task) sharedVolumes() (lvm.Volumes, error) {
	if !lvm.Enabled("") {
		return nil, nil
	}
	return lvm.Local.List(t.ctx)
}

// logicalVolume implements the lvm agent. A shared volume group is activated exclusively, as under clvmd.
// Any other group is handled by ocf:heartbeat:LVM-activate, which uses system IDs.
func (t *task) logicalVolume() error {
	v := t.configuredVolume()
	if t.call.First && t.call.Action == "stop" && !v.Active("") {
		// Do not run LVM, because the initial stop (each service is stopped once after a boot) can happen
		// before shared storage has started.
		return nil
	}
	all, err := t.sharedVolumes()
	if err != nil {
		return t.fail(1, "%v", err)
	}
	if !slices.ContainsFunc(all, func(o lvm.Volume) bool { return o.Group == v.Group }) {
		return t.exclusiveVolume(v)
	}
	missing := v.Name != "" && !slices.ContainsFunc(all, func(o lvm.Volume) bool { return o.String() == v.String() })
	switch action := t.call.Action; {
	case action == "status" && !v.Active(""):
		return t.fail(notRunning, "%s is not active on this node", v)
	case action == "stop" && !missing:
		err = t.deactivate(v)
	case action != "start" && action != "recover":
	case missing:
		return t.refuse(2, "logical volume %s does not exist", v)
	default:
		err = lvm.Local.Activate(t.ctx, v, lvm.Exclusive)
	}
	if err != nil {
		return t.fail(1, "%v", err)
	}
	return nil
}

// exclusiveVolume handles a group without a lock manager. LVM cannot deactivate a volume whose disks are lost, so a
// stop then removes its devices, which the kernel refuses for an open one.
func (t *task) exclusiveVolume(v lvm.Volume) error {
	err := t.heartbeat(heartbeats["lvm"])
	if err == nil || t.call.Action != "stop" || !t.call.Started || !v.Active("") {
		return err
	}
	if _, unreadable := t.run("vgs", "--foreign", "--", v.Group); unreadable != nil {
		_, _ = t.run("dmsetup", append([]string{"remove", "--retry", "--"}, v.Devices("")...)...)
	}
	if v.Active("") {
		return err
	}
	return nil
}

func (t *task) configuredVolume() lvm.Volume {
	return lvm.Volume{Group: t.attr("vg_name"), Name: t.attr("lv_name")}
}

// deactivate deactivates a volume, which releases its lock. A hard stop, such as after a loss of quorum, gives
// up after inquorateRelease and reports success. Keeping the lock is safe: no other node can activate the
// volume until this node releases it or is fenced.
func (t *task) deactivate(v lvm.Volume) error {
	if !t.call.Hard {
		return lvm.Local.Deactivate(t.ctx, v)
	}
	ctx, cancel := context.WithTimeout(t.ctx, inquorateRelease)
	defer cancel()
	if err := lvm.Local.Deactivate(ctx, v); ctx.Err() == nil {
		return err
	}
	return nil
}

// mountDevice implements the fs and clusterfs agents. It also activates the device if that is a volume of a
// shared volume group. clvmd kept all volumes active on all nodes, so RHCS configurations use such volumes
// without an <lvm> resource.
func (t *task) mountDevice() error {
	switch t.call.Action {
	case "stop":
		if err := t.mount(); err != nil {
			return err
		}
		// The error is ignored. If the lock is still held, the next start reports that.
		_ = t.onSharedDevice(t.releaseDevice)
		return nil
	case "start":
		if err := t.onSharedDevice(t.activateDevice); err != nil {
			return t.refuse(1, "%v", err)
		}
	}
	return t.mount()
}

// onSharedDevice calls f if the resource's device is a volume of a shared volume group.
func (t *task) onSharedDevice(f func(lvm.Volume) error) error {
	if !cluster.InDev(t.device()) {
		return nil
	}
	all, err := t.sharedVolumes()
	if v, ok := all.Find(t.device()); ok {
		return f(v)
	}
	return err
}

func (t *task) activateDevice(v lvm.Volume) error {
	mode := lvm.Exclusive
	if t.call.Type == "clusterfs" {
		mode = lvm.Shared
	}
	return errors.Join(lvm.Local.Refresh(t.ctx, v), lvm.Local.Activate(t.ctx, v, mode))
}

// releaseDevice lets other nodes mount the volume. For fs, it deactivates the volume. For clusterfs, it acts
// only at the stop that precedes a service's first start, and converts the exclusive lock that lvcreate took
// to a shared one.
func (t *task) releaseDevice(v lvm.Volume) error {
	switch {
	case !v.Active(""):
	case t.call.Type == "fs":
		return t.deactivate(v)
	case t.call.First:
		return t.activateDevice(v)
	}
	return nil
}
