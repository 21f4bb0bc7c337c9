package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/sys/wait"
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

// ReportPowerOff logs a forced power-off, and adds it to the hard stops and to every member's history. `failure` is the reason why
// the graceful shutdown failed, or nil if none was tried. An exiting daemon can write only its own history.
func (d *Daemon) ReportPowerOff(ctx context.Context, service string, failure error) {
	cause, _ := ctx.Value(powerOffCause{}).(string)
	if failure != nil {
		cause = failure.Error()
	}
	cause = cmp.Or(cause, "the VM was started outside cluster control")
	d.hardStops.destroyed(strings.TrimPrefix(service, "vm:"), hardstop.Cause{At: now(), Reason: cause, Requested: cause == local.CauseRequested})
	if failure == nil && d.powerOffRecorded(service) {
		return
	}
	d.log.Warn("forced power-off of a VM that did not shut down gracefully", "service", service, "err", cause)
	select {
	case <-d.stopped:
		d.addPowerOffHistory(d.self, powerOff{service, cause})
	default:
		d.broadcastUnreplicated(ctx, unreplicated{PowerOff: &powerOff{service, cause}})
	}
}

// withPowerOffs adds the guests that were destroyed during an action to its answer. Each announcement precedes the result
// of its stop.
func (d *Daemon) withPowerOffs(a wire.Action, began int64, answer wire.Answer) wire.Answer {
	for _, e := range d.history.of(a.Service) {
		if e.What == cluster.EntryDestroy && e.Ended >= began && a.Verb != cluster.ForceOff {
			answer.Problem, answer.Destroyed = strings.TrimSpace(answer.Problem+"\n"+e.Service+" was destroyed by a "+e.Reason), true
		}
	}
	return answer
}

// powerOffs returns the history's entries about destroyed guests.
func (d *Daemon) powerOffs() []cluster.Entry {
	return slices.DeleteFunc(d.history.of(""), func(e cluster.Entry) bool { return e.What != cluster.EntryDestroy })
}

// powerOffRecorded reports whether the manager has just announced the power-off of a VM on this node. It does that for
// the owner when quorum is lost.
func (d *Daemon) powerOffRecorded(service string) bool {
	entries := d.history.of(service)
	if len(entries) == 0 {
		return false
	}
	last := entries[len(entries)-1]
	return last.What == cluster.EntryDestroy && last.From == d.self && now()-last.Ended < time.Minute.Milliseconds()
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

// shutDownAll shuts down the configured VMs of a host that would otherwise take them along. The watchdog process ends
// those that outlast outage_timeout.
func (d *Daemon) shutDownAll() {
	ctx, cancel := context.WithDeadline(context.Background(), d.core.KeptUntil())
	defer cancel()
	var wg sync.WaitGroup
	for _, svc := range d.conf().Services {
		if svc.VM == nil {
			continue
		}
		wg.Go(func() {
			if err := d.executor.stopFor(ctx, &svc, false, local.StopContext{Elsewhere: true}); err != nil {
				d.log.Error("cannot stop service", "service", svc.FullName(), "err", err)
			}
		})
	}
	wg.Wait()
}

func (d *Daemon) addPowerOffHistory(node cluster.NodeID, p powerOff) {
	at := now()
	d.history.add(cluster.Entry{Began: at, Ended: at, Service: p.Service, What: cluster.EntryDestroy, From: node,
		Result: cluster.Success, Reason: "forced power-off: " + d.conf().Secrets.Redact(p.Reason)})
}

// killsInterval is the time between two looks for VMs that the watchdog process has killed.
const killsInterval = 5 * time.Second

// reportWatchdogKills adds the VMs that the watchdog process kills to this node's history, also those that it has
// killed while no cmand ran.
func (d *Daemon) reportWatchdogKills(ctx context.Context) {
	for d.takeKills(ctx); wait.Sleep(ctx, killsInterval) == nil; {
		d.takeKills(ctx)
	}
}

// takeKills returns when the core and the history know of all kills so far.
func (d *Daemon) takeKills(ctx context.Context) {
	d.takingKills.Lock()
	defer d.takingKills.Unlock()
	for _, k := range d.o.WatchdogKills() {
		d.query(ctx, func() { d.core.Killed("vm:" + k.VM) })
		because := ", because this node had no quorum, or cmand or corosync did not respond"
		if k.Lapsed {
			because = ", because the short lease lapsed: this node reached neither the other node nor the witness"
		}
		d.hardStops.destroyed(k.VM, hardstop.Cause{At: k.At.UnixMilli(), Reason: "the watchdog process killed the VM" + because})
		d.addPowerOffHistory(d.self, powerOff{"vm:" + k.VM, "the watchdog process killed the VM at " + k.At.Format(time.DateTime) + because})
	}
}

// CheckStorage returns an error if the forced power-off of a VM would block libvirtd, because the VM's
// storage hangs.
func (d *Daemon) CheckStorage(ctx context.Context, service string) error {
	return d.executor.gate(ctx, service)
}
