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
	statusTimeout = 10 * time.Second // the vm agent's
	deepTimeout   = 20 * time.Second // the same at depth 10
	refusalPause  = time.Hour        // before autostart is switched off again that stayed on
)

// stopReasons puts libvirt's reasons for "shut off" in other words.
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

// Check looks at the machine of svc (rgmanager, "Virtual machines: actions").
// It counts as running while libvirt calls it running, idle or paused, for
// whatever reason it is paused: a QEMU is there and has its disks open. It
// does not when it is shut off or unknown, crashed (its QEMU may have been
// kept), suspended by its guest, or still "in shutdown" at the end of
// svc.VM.StatusTimeout.
//
// With deep set the status_program must succeed too, within
// svc.VM.DeepTimeout, unless the VM was paused on purpose. Any other pause is a fault, and
// so is a QEMU process whose end libvirtd does not confirm.
//
// An error means that there was no answer: it says nothing about the machine.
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
	case (err != nil || m.Running) && h.qemuGone(svc.Name):
		return cluster.Health{OK: true, Fault: cluster.FaultDead, Detail: "the QEMU process has ended, but libvirtd has not confirmed that"}, nil
	case err != nil:
		return cluster.Health{}, err
	case !m.Running:
		return cluster.Health{Detail: h.stopDetail(svc.Name, m)}, nil
	case m.State == "running" || m.State == "idle" || m.State == "no state" || m.State == "paused":
	default:
		return cluster.Health{Detail: m.State + ", " + m.Reason + ": the QEMU process still exists"}, nil
	}
	h.repairVolumes(ctx, at, svc)
	health := h.runningHealth(ctx, at, m)
	if intentional := m.State == "paused" && health.Fault == ""; !deep || svc.VM.StatusProgram == "" || intentional {
		return health, nil
	}
	failure := askProgram(ctx, svc)
	if ctx.Err() != nil {
		return cluster.Health{}, context.Cause(ctx)
	}
	if failure == nil {
		return health, nil
	}
	if now, _, _ := h.look(ctx, svc.Name); now.State == "paused" && m.State != "paused" { // paused while the program ran
		if health = h.runningHealth(ctx, at, now); health.Fault == "" {
			return health, nil
		}
	}
	health.OK, health.ProgramFailed = false, true
	if health.Fault == "" {
		health.Detail = m.State + ", " + m.Reason + ": " + failure.Error()
	}
	return health, nil
}

// qemuGone is conn.qemuGone for the libvirtd that the VM belongs to.
func (h *Host) qemuGone(name string) bool { return h.at(name)[0].qemuGone(name) }

// awaitShutdown looks for the machine and waits for the end of a shutdown: a guest
// that has shut down, whose QEMU has not ended or restarts. After QEMU has ended, libvirtd
// gets only a short time to notice that.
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
		m, at, err := h.look(ctx, svc.Name)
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

// disableAutostarts does disableAutostart for all machines of the configuration.
func (h *Host) disableAutostarts(ctx context.Context, at *conn) {
	machines, err := at.list(ctx, libvirt.CONNECT_LIST_DOMAINS_AUTOSTART)
	if err != nil {
		return // the next list will do
	}
	h.mu.Lock()
	managed := h.managed
	h.mu.Unlock()
	for _, m := range machines {
		if managed[m.Name] && ctx.Err() == nil && slices.Contains(h.at(m.Name), at) {
			h.disableAutostart(ctx, at, m.Name)
		}
	}
}

// disableAutostart switches autostart off. What libvirtd would start at boot the
// cluster may have started elsewhere. When that fails it is tried again after refusalPause.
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
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) { // then it was not refused
		h.refused.Store(name, time.Now())
		h.note(name, "cannot disable libvirt autostart: "+err.Error())
	}
}

// stopDetail says what became of a machine that does not run, in libvirt's words
// and plain ones. A VM that libvirt has forgotten ended as Watch heard.
func (h *Host) stopDetail(name string, m cluster.VM) string {
	state, reason := m.State, m.Reason
	if state == "" {
		h.mu.Lock()
		reason = h.stopped[name]
		h.mu.Unlock()
		if reason == "" {
			return "undefined"
		}
		state = stateWord(libvirt.DOMAIN_SHUTOFF)
	}
	words := state + ", " + reason
	if means := stopReasons[reason]; means != "" {
		words += ": " + means
	}
	return words
}

// recordStop keeps libvirt's reason for the end of a machine that it forgets.
func (h *Host) recordStop(name, reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped[name] = reason
}
