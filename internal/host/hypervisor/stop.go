package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

const stopTimeout = 120 * time.Second // default of the RHCS vm agent

// Stop shuts down the VM of svc and returns when its QEMU has exited. It does nothing if the VM is not
// running. A suspended guest is resumed first. Unless no_kill is set, the VM is destroyed if it is still running
// after svc.VM.StopTimeout, or if a fault has halted its guest, which then cannot receive the request
// (docs/dev/rhcs/rgmanager.md, "Virtual machines: actions"). If the snapshot attribute is set, Stop saves
// the VM's state instead, and falls back to a shutdown if that fails. If libvirtd does not reply, Stop
// retries within these timeouts. cluster.Orders.MayWait extends the shutdown of a guest that still writes.
//
// After an error, the caller must assume that the VM is still running.
func (h *Host) Stop(ctx context.Context, svc conf.Service) error {
	if svc.VM == nil {
		return fmt.Errorf("%s is not a virtual machine", svc.FullName())
	}
	devices := h.devicesBeforeStop(ctx, svc.Name)
	for _, c := range h.at(svc.Name) {
		if err := h.stop(ctx, c, svc); err != nil {
			return fmt.Errorf("cannot stop VM %q: %w", svc.Name, err)
		}
	}
	h.releaseVolumes(ctx, svc.Name, devices, volumeTimeout)
	return nil
}

func (h *Host) stop(ctx context.Context, c *conn, svc conf.Service) error {
	timeout := orDefault(svc.VM.StopTimeout, stopTimeout)
	began := time.Now()
	m, err := h.state(ctx, c, svc.Name, timeout)
	if err == nil && m.Running && svc.VM.Snapshot != "" && savable(m.State) {
		serr := h.save(ctx, c, svc, timeout)
		if serr == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		h.note(svc.Name, fmt.Sprintf("cannot save the VM's state to %s, shutting it down instead: %v", savedStateFile(svc), serr))
		began = time.Now() // the shutdown gets a full timeout of its own
		m, err = h.state(ctx, c, svc.Name, timeout)
	}
	switch {
	case err != nil:
	case !m.Running:
		return nil
	case m.Forgotten():
		if err = h.shutDownForgotten(ctx, c, svc.Name, timeout-time.Since(began)); err == nil || errors.Is(err, cluster.ErrUnstarted) {
			return err
		}
	case acceptsShutdown(m):
		// libvirtd can be slow while a large QEMU exits, so its last answer counts.
		err = h.shutdown(ctx, c, &m, svc.Name, timeout-time.Since(began))
		if err == nil || (m.State == "in shutdown" || !isUnanswered(err)) && h.awaitExit(ctx, c, svc.Name) {
			return nil
		}
	default:
		err = errors.New("a graceful shutdown is not possible because the VM is " + m.State)
	}
	if ctx.Err() != nil {
		return err
	}
	if svc.VM.NoKill {
		return fmt.Errorf("%w; the VM was not destroyed because no_kill is set", err)
	}
	if h.checkPowerOff != nil {
		if refusal := h.checkPowerOff(ctx, svc.FullName()); refusal != nil {
			return fmt.Errorf("%w; the VM was not destroyed: %w", err, refusal)
		}
	}
	kill := h.limits.destroy
	if isUnanswered(err) { // libvirtd has already failed to reply for the whole timeout
		kill = min(kill, 2*h.limits.ask)
	}
	if _, derr := h.destroy(ctx, c, svc.Name, kill); derr != nil {
		return fmt.Errorf("%w; the forced power-off also failed: %w", err, derr)
	}
	if h.poweredOff != nil {
		h.poweredOff(ctx, svc.FullName(), err)
	}
	return nil
}

// BeforePowerOff installs a check that can keep Stop from destroying a VM. Call it before the first Stop.
func (h *Host) BeforePowerOff(check func(ctx context.Context, service string) error) {
	h.checkPowerOff = check
}

// OnPowerOff sets a function that Stop and Destroy call after they have destroyed a running VM. `cause` is the
// reason why the graceful shutdown failed, or nil if none was tried. Call OnPowerOff before the first Stop.
func (h *Host) OnPowerOff(f func(ctx context.Context, service string, cause error)) { h.poweredOff = f }

// state queries the VM's state until libvirtd replies. The timeout is the larger of `limit` and limits.ask.
// Stop waits for this result before acting, to avoid destroying a guest that could be shut down cleanly.
func (h *Host) state(ctx context.Context, c *conn, name string, limit time.Duration) (cluster.VM, error) {
	ctx, cancel := withLimit(ctx, max(limit, h.limits.ask))
	defer cancel()
	return retryQuery(ctx, h.limits.again, func() (cluster.VM, error) {
		m, _, err := h.lookup(ctx, c, name)
		if err != nil {
			err = unanswered{err}
		}
		return m, err
	})
}

// savable reports whether a VM in this state is worth saving. A crashed guest would be restored as
// crashed.
func savable(state string) bool { return state == "running" || state == "idle" || state == "paused" }

// briefPauses are libvirt's reasons for a pause that ends by itself.
var briefPauses = []string{"saving", "dumping", "creating snapshot", "shutting down"}

// acceptsShutdown reports whether a guest can act on a power button, now or when its pause has ended.
func acceptsShutdown(m cluster.VM) bool {
	if m.State == "paused" {
		return m.Suspended() || slices.Contains(briefPauses, m.Reason)
	}
	return m.State == "running" || m.State == "idle" || m.State == "in shutdown" || m.State == asleep
}

// shutdown asks the guest to power off. It waits until the VM has stopped, has entered a state in which it
// cannot shut down, or limit expires. It stores libvirtd's latest answer in `last`.
func (h *Host) shutdown(ctx context.Context, c *conn, last *cluster.VM, name string, limit time.Duration) error {
	ctx, cancel := withShutdownLimit(ctx, c, name, limit)
	defer cancel()
	h.shutdowns.update(name, func(end *runEnd) { end.requested = true })
	var suspended atomic.Bool
	request := domainCall(name, func(d *libvirt.Domain) (err error) {
		if suspended.Load() {
			err = d.Resume()
		}
		if err == nil {
			err = d.Shutdown()
		}
		// libvirt refuses the request during a brief pause, which the next request may outlast.
		return ignore(err, libvirt.ERR_NO_DOMAIN, libvirt.ERR_OPERATION_INVALID)
	})
	repeat := sync.OnceFunc(func() { go repeatShutdown(ctx, c, request) })
	_, err := retryCall(ctx, c, func(requested bool) (bool, error) {
		if requested {
			repeat()
		}
		m, _, err := h.lookup(ctx, c, name)
		suspended.Store(m.Suspended())
		if err == nil {
			*last = m
		}
		switch {
		case err != nil:
			return false, unanswered{err}
		case !m.Running:
			return true, nil
		case m.Forgotten():
			err := h.shutDownForgotten(ctx, c, name, limit)
			return err == nil, err
		case m.State == asleep:
			_ = h.wake(ctx, c, name) // the next round tries again
		case !acceptsShutdown(m):
			return false, fmt.Errorf("the VM's state changed to %s (%s) during the shutdown", m.State, m.Reason)
		}
		return false, nil
	}, request)
	if err != nil && ctx.Err() != nil && !isUnanswered(err) {
		return fmt.Errorf("the guest did not shut down: %w", err)
	}
	return err
}

// withShutdownLimit is withLimit, but the time begins again when the guest has written to a disk and
// cluster.Orders.MayWait agrees. Once that refuses, the context therefore ends within `limit`.
func withShutdownLimit(ctx context.Context, c *conn, name string, limit time.Duration) (context.Context, context.CancelFunc) {
	mayWait, began := cluster.OrdersOf(ctx).MayWait, time.Now()
	if mayWait == nil {
		return withLimit(ctx, limit)
	}
	ctx, cancel := withLimit(ctx, c.limits.writing)
	ctx, expire := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { expire(timedOut(time.Since(began))) })
	go func() {
		defer timer.Stop()
		domain, _ := query(ctx, c, name+"/acpi", withDomain(name, liveDomain)) // after an error, it does not lack ACPI
		for written := int64(0); ctx.Err() == nil; wait.Sleep(ctx, c.limits.button) {
			stats, err := query(ctx, c.monitor, name, withDomain(name, func(d *libvirt.Domain) (*libvirt.DomainBlockStats, error) { return d.BlockStats("") }))
			if err == nil && stats.WrReq != written && !domain.LacksACPI() && mayWait() {
				written = stats.WrReq
				timer.Reset(limit)
			}
		}
	}()
	return ctx, cancel
}

// awaitExit reports whether the QEMU of a guest that has shut down exits in the time that its memory needs.
func (h *Host) awaitExit(ctx context.Context, c *conn, name string) bool {
	ctx, cancel := withLimit(ctx, h.limits.forMemory(runningSize(c.pidDir, name).Memory))
	defer cancel()
	for ; ctx.Err() == nil; wait.Sleep(ctx, h.limits.again) {
		if m, _, err := h.lookup(ctx, c, name); err == nil && m.State != "in shutdown" {
			return !m.Running
		}
	}
	return false
}

// repeatShutdown repeats a shutdown request until ctx ends, because a guest that is
// still booting misses it. Errors are ignored: the guest may be shutting down already.
func repeatShutdown(ctx context.Context, c *conn, request func(context.Context, *link) error) {
	for wait.Sleep(ctx, c.limits.button) == nil {
		do(ctx, c, 0, func(ctx context.Context, l *link) (struct{}, error) { return struct{}{}, request(ctx, l) })
	}
}

// domainCall returns a function that runs f on the named domain. That function does nothing if the domain
// does not exist.
func domainCall(name string, f func(*libvirt.Domain) error) func(context.Context, *link) error {
	return func(ctx context.Context, l *link) error {
		d, err := l.LookupDomainByName(name)
		if hasCode(err, libvirt.ERR_NO_DOMAIN) {
			return nil
		}
		if err != nil {
			return unanswered{unwrapLibvirt(err)} // f has not run, so the call can be retried
		}
		defer d.Free()
		if err := ctx.Err(); err != nil {
			return err
		}
		err = f(d)
		if hasCode(err, libvirt.ERR_OPERATION_TIMEOUT) || err != nil && strings.Contains(err.Error(), "Failed to terminate process") {
			return busy{err} // another job has locked the domain, or its QEMU is blocked on a disk
		}
		return err
	}
}

// busy is a transient error: the call can be retried.
type busy struct{ error }

func (b busy) Unwrap() error { return b.error }

func isBusy(err error) bool {
	_, ok := errors.AsType[busy](err)
	return ok
}

// ignore returns err, or nil when it has one of the codes.
func ignore(err error, codes ...libvirt.ErrorNumber) error {
	if slices.ContainsFunc(codes, func(code libvirt.ErrorNumber) bool { return hasCode(err, code) }) {
		return nil
	}
	return err
}

// Destroy kills the VM's QEMU immediately, like a power cut, and returns when the process has exited. It
// does nothing if the VM is not running. If libvirtd does not reply, Destroy retries for up to a minute.
func (h *Host) Destroy(ctx context.Context, name string) error {
	for _, c := range h.at(name) {
		ran, err := h.destroy(ctx, c, name, h.limits.destroy)
		if err != nil {
			return fmt.Errorf("cannot destroy VM %q: %w", name, err)
		}
		if ran && h.poweredOff != nil {
			h.poweredOff(ctx, "vm:"+name, nil)
		}
	}
	// Wait only briefly: without quorum, DLM does not respond, and LVM commands block.
	h.releaseVolumes(ctx, name, nil, time.Second)
	return nil
}

// destroy kills a VM's QEMU, and reports whether it had a guest. Unless libvirtd is silent, the limit grows with the
// guest's memory, which the kernel frees before the process ends.
func (h *Host) destroy(ctx context.Context, c *conn, name string, limit time.Duration) (ran bool, err error) {
	more := h.limits.forMemory(runningSize(c.pidDir, name).Memory)
	ran, err = h.kill(ctx, c, name, limit)
	if ran && err != nil && !isUnanswered(err) && more > 0 {
		_, err = h.kill(ctx, c, name, more)
	}
	return ran, err
}

func (h *Host) kill(ctx context.Context, c *conn, name string, limit time.Duration) (ran bool, err error) {
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	_, err = retryCall(ctx, c, func(made bool) (bool, error) {
		m, _, err := h.lookup(ctx, c, name)
		ran = ran || m.Running
		switch {
		case err != nil:
			return false, unanswered{err}
		case !m.Running:
			return true, nil
		case m.Forgotten():
			h.killForgotten(ctx, c, name)
			return false, unanswered{fmt.Errorf("%w VM %q", errExiting, name)}
		case made:
			return false, fmt.Errorf("the VM is still %s (%s)", m.State, m.Reason)
		}
		return false, nil
	}, domainCall(name, func(d *libvirt.Domain) error {
		// Both error codes mean that the VM has already stopped.
		return ignore(d.Destroy(), libvirt.ERR_NO_DOMAIN, libvirt.ERR_OPERATION_INVALID)
	}))
	return ran, err
}
