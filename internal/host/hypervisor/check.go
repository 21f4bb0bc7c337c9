package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	statusTimeout = 10 * time.Second // default of the RHCS vm agent
	deepTimeout   = 20 * time.Second // default of the RHCS vm agent at check depth 10
	refusalPause  = time.Hour        // delay before retrying a failed attempt to disable autostart
)

// stopReasons maps libvirt's reasons for "shut off" to explanations for the administrator.
var stopReasons = map[string]string{
	"shutdown":      "the guest shut itself down",
	"crashed":       "the QEMU process died",
	"destroyed":     "the VM was destroyed outside cluster control",
	"migrated":      "the VM was migrated outside cluster control",
	"saved":         "the VM was saved outside cluster control",
	"failed":        "the QEMU process failed",
	"from snapshot": "the VM was reverted to an offline snapshot",
	"daemon":        "libvirtd could not reconnect to the VM after a restart",
}

// Check returns the health of the VM of svc (docs/dev/rhcs/rgmanager.md, "Virtual machines: actions"). The VM
// counts as running while libvirt reports it as running, idle, "no state" or paused for any reason, because a
// QEMU then exists and has the disks open. The VM counts as not running if it is shut off, unknown to libvirt,
// crashed (even if its QEMU was preserved), or still "in shutdown" after svc.VM.StatusTimeout. Check wakes a guest
// that has suspended itself.
//
// If `deep` is set, the status_program must also succeed within svc.VM.DeepTimeout, unless the VM was paused
// on purpose. Health.Fault is set for a suspended guest, an unintentional pause, and a QEMU exit that libvirtd has not
// confirmed.
//
// An error means that the check got no result. An error implies nothing about the state of the VM.
func (h *Host) Check(ctx context.Context, svc conf.Service, deep bool) (cluster.Health, error) {
	health, err := h.check(ctx, svc, deep)
	if err != nil {
		return cluster.Health{}, fmt.Errorf("cannot check VM %q: %w", svc.Name, err)
	}
	return health, nil
}

func (h *Host) check(ctx context.Context, svc conf.Service, deep bool) (cluster.Health, error) {
	if svc.VM == nil {
		return cluster.Health{}, fmt.Errorf("%s is not a virtual machine", svc.FullName())
	}
	m, at, err := h.awaitShutdown(ctx, svc)
	if err == nil && m.Reason != pausedByIO {
		h.diskErrors.Delete(svc.Name)
	}
	switch {
	case (err != nil || m.Running) && h.qemuGone(svc.Name), errors.Is(err, errExiting):
		return cluster.Health{OK: true, Fault: cluster.FaultDead, Detail: "the QEMU process has ended, but libvirtd has not confirmed that"}, nil
	case err != nil:
		return cluster.Health{}, err
	case !m.Running:
		return h.stoppedHealth(svc.Name, m), nil
	case m.State == "running" || m.State == "idle" || m.State == "no state" || m.State == "paused":
	case m.State == asleep:
		return cluster.Health{OK: true}, h.wake(ctx, at, svc.Name)
	default:
		return cluster.Health{Detail: m.State + ", " + m.Reason + ": the QEMU process still exists"}, nil
	}
	if !m.Forgotten() {
		h.repairVolumes(ctx, at, svc)
	}
	health := h.runningHealth(ctx, at, m)
	if intentional := m.State == "paused" && !health.Fault.IsFailure(); !deep || svc.VM.StatusProgram == "" || intentional {
		return health, nil
	}
	failure := askProgram(ctx, svc)
	if ctx.Err() != nil {
		return cluster.Health{}, context.Cause(ctx)
	}
	if failure == nil {
		return health, nil
	}
	// The program may have failed only because the VM was paused while the program ran.
	if now, _, _ := h.findVM(ctx, svc.Name); now.State == "paused" && m.State != "paused" {
		if health = h.runningHealth(ctx, at, now); !health.Fault.IsFailure() {
			return health, nil
		}
	}
	health.OK, health.ProgramFailed = false, true
	if health.Fault == "" {
		health.Detail = m.State + ", " + m.Reason + ": " + failure.Error()
	}
	return health, nil
}

// qemuGone reports whether the VM's QEMU has exited while its libvirtd has not yet cleaned up after it.
func (h *Host) qemuGone(name string) bool {
	c := h.at(name)[0]
	return c.qemuGone(name) && h.run(c, name).QEMU == 0
}

// awaitShutdown looks up the VM and waits while it is "in shutdown", that is, while the guest has shut down
// but its QEMU has not yet exited or restarted. Once QEMU has exited, awaitShutdown waits at most
// limits.cleanup for libvirtd to notice the exit.
func (h *Host) awaitShutdown(ctx context.Context, svc conf.Service) (cluster.VM, *conn, error) {
	ctx, cancel := context.WithTimeout(ctx, orDefault(svc.VM.StatusTimeout, statusTimeout))
	defer cancel()
	tick := time.NewTicker(h.limits.again)
	defer tick.Stop()
	shorten := sync.OnceFunc(func() { ctx, cancel = withLimit(ctx, h.limits.cleanup) })
	defer func() { cancel() }()
	for {
		if h.qemuGone(svc.Name) {
			shorten()
		}
		m, at, err := h.findVM(ctx, svc.Name)
		if ending := m.State == "in shutdown" || m.Running && h.qemuGone(svc.Name); err != nil || !ending {
			return m, at, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return m, at, nil
		}
	}
}

// disableAutostarts calls disableAutostart for each configured VM that has autostart enabled.
func (h *Host) disableAutostarts(ctx context.Context, at *conn) {
	vms, err := at.list(ctx, libvirt.CONNECT_LIST_DOMAINS_AUTOSTART)
	if err != nil {
		return // the next List tries again
	}
	h.mu.Lock()
	managed := h.managed
	h.mu.Unlock()
	for _, m := range vms {
		if managed[m.Name] && ctx.Err() == nil && slices.Contains(h.at(m.Name), at) {
			h.disableAutostart(ctx, at, m.Name)
		}
	}
}

// disableAutostart disables libvirt's autostart for a VM. Otherwise libvirtd could start at boot a VM that
// the cluster has started on another node. After a failure, it does nothing for refusalPause.
func (h *Host) disableAutostart(ctx context.Context, at *conn, name string) {
	if last, refused := h.refused.Load(name); refused && time.Since(last.(time.Time)) < refusalPause {
		return
	}
	err := act(ctx, at, h.limits.ask, name, func(d *libvirt.Domain) error {
		on, err := d.GetAutostart()
		if err != nil || !on {
			return err
		}
		if err := d.SetAutostart(false); err != nil {
			return err
		}
		h.note(name, "disabled libvirt autostart, because the cluster starts this VM")
		return nil
	})
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) { // a cancellation is not a failure
		h.refused.Store(name, time.Now())
		h.note(name, "cannot disable libvirt autostart: "+err.Error())
	}
}

// stoppedHealth describes why a VM is not running: libvirt's state and reason, followed by an explanation.
// For a VM that libvirt has forgotten, it uses the reason that Watch recorded.
func (h *Host) stoppedHealth(name string, m cluster.VM) cluster.Health {
	state, reason := m.State, m.Reason
	if state == "" {
		h.mu.Lock()
		reason = h.stopped[name]
		h.mu.Unlock()
		if reason == "" {
			return cluster.Health{Detail: "undefined", Off: cluster.Undefined}
		}
		state = stateName(libvirt.DOMAIN_SHUTOFF)
	}
	text := state + ", " + reason
	if means := stopReasons[reason]; means != "" {
		text += ": " + means
	}
	return cluster.Health{Detail: text, Off: reason}
}

// recordStop saves the reason why a VM stopped, because libvirt forgets a transient VM when it stops.
func (h *Host) recordStop(name, reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped[name] = reason
}
