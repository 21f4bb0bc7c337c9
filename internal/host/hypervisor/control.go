package hypervisor

import (
	"context"
	"fmt"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
)

// controlRefusal is the error of a Control that has done nothing.
type controlRefusal string

func (r controlRefusal) Error() string { return string(r) }
func (controlRefusal) Unwrap() error   { return cluster.ErrUnstarted }

// Control resets, pauses or resumes a guest. A guest that is already paused or running is no error. It never ends
// the pause of a migration, a snapshot or an I/O error. The caller must rule out a disk move, whose pause looks
// like an administrator's.
func (h *Host) Control(ctx context.Context, name string, verb cluster.Verb) error {
	m, c, err := h.findVM(ctx, name)
	switch {
	case err != nil:
		err = controlRefusal(err.Error())
	case !m.Running:
		err = controlRefusal("it is not running")
	case m.Forgotten():
		err = controlRefusal(errForgotten.Error())
	case m.InTransition():
		err = controlRefusal(fmt.Sprintf("it is %s (%s)", m.State, m.Reason))
	default:
		err = act(ctx, c, h.limits.destroy, name, func(d *libvirt.Domain) error { return control(d, verb) })
	}
	if err != nil {
		return fmt.Errorf("cannot %s VM %q: %w", verb, name, err)
	}
	if verb == cluster.Resume && m.Suspended() {
		h.setClock(ctx, c, name)
	}
	return nil
}

func control(d *libvirt.Domain, verb cluster.Verb) error {
	m, err := readState(d)
	if err != nil {
		return err
	}
	runs, byWatchdog := m.State == "running", m.State == "paused" && m.Reason == "watchdog"
	switch {
	case verb == cluster.Pause && m.Suspended(), verb == cluster.Resume && runs:
		return nil
	case verb == cluster.Pause && runs:
		return d.Suspend()
	case verb == cluster.Resume && m.Suspended():
		return d.Resume()
	case verb == cluster.Reset && m.Suspended():
		return controlRefusal("it is paused; resume it first")
	case verb == cluster.Reset && (runs || byWatchdog):
		if err := reset(d); err != nil || runs {
			return err
		}
		return d.Resume()
	}
	return controlRefusal(fmt.Sprintf("it is %s (%s)", m.State, m.Reason))
}

func reset(d *libvirt.Domain) error {
	domain, err := liveDomain(d)
	switch {
	case err != nil:
		return err
	case domain.OnReboot == "destroy":
		return controlRefusal("its definition has on_reboot=destroy, so a reset would end it; use --force-off and then -e")
	}
	return d.Reset(0)
}
