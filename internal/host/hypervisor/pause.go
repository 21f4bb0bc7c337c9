package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// intentionalPauses are libvirt's reasons for a pause that an administrator, the guest or libvirt has asked for.
var intentionalPauses = []string{"user", "migrating", "saving", "dumping", "from snapshot", "creating snapshot", "starting up", "post-copy", "shutting down"}

const pausedByIO = "I/O error"

// runningHealth describes a VM whose guest is running or paused.
func (h *Host) runningHealth(ctx context.Context, c *conn, m cluster.VM) cluster.Health {
	health := cluster.Health{OK: true, Detail: "paused, " + m.Reason}
	switch {
	case m.State != "paused":
		health.Detail = ""
	case m.Suspended():
		health.Fault, health.Detail = cluster.FaultSuspended, health.Detail+": the guest is suspended until virsh resume"
	case slices.Contains(intentionalPauses, m.Reason):
	case m.Reason == "watchdog":
		health.Fault, health.Detail = cluster.FaultWatchdog, health.Detail+": the guest stopped resetting its watchdog device"
	case m.Reason != pausedByIO:
		health.Fault, health.Detail = cluster.FaultPaused, health.Detail+": see QEMU's log in /var/log/libvirt/qemu"
	default:
		health.Fault = cluster.FaultIO
		ctx, cancel := withLimit(ctx, h.limits.monitor)
		defer cancel()
		if exact, err := query(ctx, c.monitor, m.Name, withDomain(m.Name, readDiskErrors)); err == nil && exact.Fault != "" {
			h.diskErrors.Store(m.Name, exact)
		}
		// Use the last successful diagnosis. Otherwise a query that fails on a busy QEMU monitor would turn
		// FaultFull into FaultIO.
		if last, ok := h.diskErrors.Load(m.Name); ok {
			health = last.(cluster.Health)
		}
	}
	if !m.InTransition() {
		health.Discrepancy = h.discrepancy(ctx, c, m, h.limits.job)
	}
	if m.Forgotten() {
		health.Discrepancy = forgottenGuest(h.run(c, m.Name).QEMU, health.Discrepancy)
	}
	return health
}

// readDiskErrors asks QEMU which disk errors have paused the guest. Health.Fault is empty if no disk has an
// error.
func readDiskErrors(d *libvirt.Domain) (health cluster.Health, err error) {
	if err := requireIdleMonitor(d); err != nil {
		return health, err
	}
	failed, err := d.GetDiskErrors(0)
	if err != nil {
		return health, err
	}
	live, err := d.GetXMLDesc(0)
	var causes []string
	for _, disk := range domxml.DisksOf(live) {
		i := slices.IndexFunc(failed, func(e libvirt.DomainDiskError) bool { return e.Disk == disk.Target })
		switch {
		case i < 0:
		case failed[i].Error == libvirt.DOMAIN_DISK_ERROR_NO_SPACE:
			// A full disk takes precedence over other errors, because a restart on another node would not
			// help.
			health.Fault = cluster.FaultFull
			causes = append(causes, fmt.Sprintf("the storage of disk %s (%s) is full", disk.Target, disk.Source))
		default:
			health.Fault = cmp.Or(health.Fault, cluster.FaultIO)
			causes = append(causes, fmt.Sprintf("disk %s (%s) has failed", disk.Target, disk.Source))
		}
	}
	health.OK, health.Detail = true, "paused, "+pausedByIO+": "+strings.Join(causes, "; ")
	return health, err
}

// requireIdleMonitor returns an error if QEMU's monitor is busy. Call it before sending a command to QEMU:
// a command that waits for another one occupies one of libvirtd's workers for 30 s.
func requireIdleMonitor(d *libvirt.Domain) error {
	info, err := d.GetControlInfo(0)
	if err == nil && info.State != libvirt.DOMAIN_CONTROL_OK {
		return errors.New("another command to QEMU is in progress")
	}
	return ignore(err, libvirt.ERR_NO_SUPPORT)
}

// Resume continues a VM that is paused by an I/O error. It does nothing in any other state, so a
// VM that an administrator has suspended stays paused. QEMU repeats the failed request, and pauses
// the guest again if the storage still fails.
func (h *Host) Resume(ctx context.Context, name string) error {
	m, c, err := h.findVM(ctx, name)
	if err == nil && m.State == "paused" && m.Reason == pausedByIO {
		_, err = query(ctx, c, name+"/resume", withDomain(name, func(d *libvirt.Domain) (none struct{}, err error) {
			if err := requireIdleMonitor(d); err != nil {
				return none, err
			}
			state, reason, err := d.GetState()
			if err != nil || state != libvirt.DOMAIN_PAUSED || reasonName(state, reason) != pausedByIO {
				return none, err
			}
			return none, d.Resume()
		}))
		if err == nil {
			h.setClock(ctx, c, name)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot resume VM %q: %w", name, err)
	}
	return nil
}

// asleep is the state of a guest that has suspended itself to RAM, as an idle desktop does.
const asleep = "pmsuspended"

// wake ends that state, in which no client reaches the guest.
func (h *Host) wake(ctx context.Context, c *conn, name string) error {
	err := act(ctx, c, h.limits.ask, name, func(d *libvirt.Domain) error { return d.PMWakeup(0) })
	if err == nil {
		h.note(name, "woke the guest, which had suspended itself to RAM")
	}
	return err
}
