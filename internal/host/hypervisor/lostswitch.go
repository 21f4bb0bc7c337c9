package hypervisor

import (
	"context"
	"fmt"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
)

// A libvirtd that is restarted during the pivot of a disk move can take the pivot for an abort, or forget the guest.
// Nothing can then tell libvirt the truth. Both images are complete while the guest is paused, so a restart loses no write.

// endLostSwitch destroys such a guest. `disowned` is set if libvirt no longer has the run that the move began with.
func (h *Host) endLostSwitch(ctx context.Context, name string, mv cluster.DiskMove, disowned bool) (ended bool, err error) {
	c := h.at(name)[0]
	var lost bool
	if disowned {
		lost, err = h.pausedAndForgotten(ctx, c, name)
	} else {
		lost, err = h.keepsOpen(ctx, name, mv.To)
	}
	if err != nil || !lost {
		return false, err
	}
	ran, err := h.destroy(ctx, c, name, h.limits.destroy)
	if ran && err == nil && h.poweredOff != nil {
		h.poweredOff(ctx, "vm:"+name, fmt.Errorf("libvirtd has lost track of the switch of disk %s to %s; no completed write is lost", mv.Disk, mv.To))
	}
	return err == nil, err
}

func (h *Host) pausedAndForgotten(ctx context.Context, c *conn, name string) (bool, error) {
	m, _, err := h.lookup(ctx, c, name)
	if err != nil || !m.Forgotten() {
		return false, err
	}
	status, err := askMonitor(qemuproc.MonitorSocket(h.run(c, name).QEMU), "query-status", h.limits.ask)
	return status == "paused", err
}

// keepsOpen reports whether a QEMU still has an image open after libvirt has had the time to close it.
func (h *Host) keepsOpen(ctx context.Context, name, image string) (bool, error) {
	for deadline := time.Now().Add(h.limits.cleanup); time.Now().Before(deadline); time.Sleep(h.limits.again) {
		verdict, named, err := h.compareOpen(ctx, name, image)
		if open := named || verdict == qemuproc.Open || verdict == qemuproc.Stale; err != nil || !open {
			return false, err
		}
	}
	return true, nil
}
