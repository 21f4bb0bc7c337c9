package daemon

import (
	"context"
	"errors"

	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// powerOff announces that the sender had to destroy a VM in order to stop it. It is sent as an aside, a
// message that changes no replicated state, because the stop has succeeded either way.
type powerOff struct{ Service, Reason string }

// powerOffCause is the context key of the reason for a hard stop. The reason passes through the drivers to
// ReportPowerOff, because only they know whether a guest was running, also inside a <service>.
type powerOffCause struct{}

func withPowerOffCause(ctx context.Context, cause string) context.Context {
	return context.WithValue(ctx, powerOffCause{}, cause)
}

// ReportPowerOff logs a forced power-off, and adds it to the history of every member. `failure` is the reason why
// the graceful shutdown failed, or nil if none was tried. An exiting daemon can write only its own history.
func (d *Daemon) ReportPowerOff(ctx context.Context, service string, failure error) {
	cause, _ := ctx.Value(powerOffCause{}).(string)
	if failure != nil {
		cause = failure.Error()
	}
	if cause == "" {
		return // the manager has recorded it
	}
	d.log.Warn("forced power-off of a VM that did not shut down gracefully", "service", service, "err", cause)
	select {
	case <-d.stopped:
		d.recordPowerOff(d.self, powerOff{service, cause})
	default:
		d.broadcastAside(ctx, aside{PowerOff: &powerOff{service, cause}})
	}
}

// stopFor stops a service. It destroys a suspended VM that may also run on another node, because a shutdown would
// resume it.
func (x *Executor) stopFor(ctx context.Context, svc *conf.Service, hard bool, about local.StopContext) error {
	if !hard && about.Elsewhere && svc != nil && svc.VM != nil {
		if vm, _, err := x.Hypervisor.VM(ctx, svc.Name); err == nil && vm.Suspended() {
			hard, about.Cause = true, "the VM is suspended, and may also be running on another node"
			if svc.VM.NoKill {
				return errors.New(about.Cause + "; it was not destroyed because no_kill is set")
			}
		}
	}
	return x.stop(withPowerOffCause(ctx, about.Cause), svc, hard)
}

func (d *Daemon) recordPowerOff(node cluster.NodeID, p powerOff) {
	at := now()
	d.history.add(cluster.Entry{Began: at, Ended: at, Service: p.Service, What: "destroy", From: node,
		Result: cluster.Success, Reason: "forced power-off: " + d.conf().Secrets.Redact(p.Reason)})
}

// CheckStorage returns an error if the forced power-off of a VM would block libvirtd, because the VM's
// storage hangs.
func (d *Daemon) CheckStorage(ctx context.Context, service string) error {
	return d.executor.gate(ctx, service)
}
