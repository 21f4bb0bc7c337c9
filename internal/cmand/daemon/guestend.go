package daemon

import (
	"context"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/sys/wait"
)

// This file finds the guests of this node that have ended without cmand's doing. ReportPowerOff has the others.

// ownRun is a VM that the ledger shows as running on this node, and what could explain its end.
type ownRun struct {
	vm, service string
	run         hardstop.Run
	stopping    bool // cmand may be ending it
	unmanaged   bool // an administrator or a resource agent may shut it down unnoticed
}

// ownRun reports whether a VM's run is on this node. It runs on the loop.
func (d *Daemon) ownRun(vm string) (_ ownRun, ok bool) {
	h := d.hardStops
	h.mu.Lock()
	defer h.mu.Unlock()
	service, nested := h.serviceOf(vm)
	run := h.ledger.Runs[service]
	if run == nil || run.Node != d.self {
		return ownRun{}, false
	}
	r := ownRun{vm, service, *run, run.Busy || d.core.Leaving(), nested || d.core.Disarmed()}
	if m := d.core.Manager(); m != nil && m.Services[service] != nil && m.Services[service].Frozen {
		r.unmanaged = true
	}
	for t := range d.cancels {
		if stop, is := t.Action.(rgmanager.Stop); is && stop.Service == service {
			r.stopping = true
		}
	}
	return r, true
}

// followGuests takes libvirt's notifications. It runs on the loop.
func (d *Daemon) followGuests(ctx context.Context, ev cluster.VMEvent) {
	if ev.Refresh {
		d.doubtRoutes() // a new libvirtd may have another host UUID
		d.verifyRuns(ctx)
		return
	}
	d.hardStops.noteShutdown(ev.VM)
	r, ok := d.ownRun(ev.VM.Name)
	switch {
	case !ok || ev.FilesOnly:
	case ev.VM.Running:
		d.hardStops.revive(r)
	case ev.VM.Reason == "", ev.VM.Reason == "unknown": // an earlier event was read late; that of the stop has the reason
	case d.hardStops.close(r):
		d.wg.Go(func() { d.explainEnd(ctx, r, ev.VM.Reason, true) })
	}
}

// followCheck takes a failed status check, which can precede libvirt's notification. The stop of the recovery would then
// seem to explain the end. It runs on the loop.
func (d *Daemon) followCheck(ctx context.Context, b rgmanager.Broken) {
	name, isVM := strings.CutPrefix(b.Service, "vm:")
	reason := d.core.ReportedOff(b.Service)
	gone := isVM && b.Node == d.self && reason != ""
	if !gone || d.core.Manager() == nil {
		return
	}
	if now, _ := d.core.Manager().Ownership(b.Service); now.Started {
		return // the manager has ignored the report
	}
	if r, ok := d.ownRun(name); ok && d.hardStops.close(r) {
		d.wg.Go(func() { d.explainEnd(ctx, r, reason, true) })
	}
}

// verifyRuns asks libvirt for the VMs of this node, whose notifications may have been missed. It runs on the loop.
func (d *Daemon) verifyRuns(ctx context.Context) {
	c := d.conf()
	var runs []ownRun
	var query rgmanager.Find
	for _, svc := range c.Services {
		if r, ok := d.ownRun(svc.Name); ok && svc.VM != nil {
			runs, query.Services = append(runs, r), append(query.Services, rgmanager.FindQuery{Service: r.service})
		}
	}
	if len(runs) == 0 {
		return
	}
	d.wg.Go(func() {
		limited, cancel := context.WithTimeout(ctx, findTime)
		defer cancel()
		vms, err := d.executor.queriedVMs(limited, query, c)
		for _, r := range runs {
			switch vm, reported := vms[r.vm]; {
			case err != nil && !reported:
			case vm.Running:
				d.hardStops.revive(r)
			case d.hardStops.close(r):
				d.explainEnd(ctx, r, vm.Reason, false)
			}
		}
	})
}

// explainEnd records the end of a run, unless it was graceful. `reason` is libvirt's, and `watched` is set if libvirt's
// notifications have shown how the VM ended.
func (d *Daemon) explainEnd(ctx context.Context, r ownRun, reason string, watched bool) {
	const died = "the QEMU process died"
	switch {
	case reason == "migrated", reason == "saved", reason == "from snapshot":
	case reason == "crashed", reason == "failed", reason == "daemon":
		d.hardStops.died(r, died)
	case r.stopping:
	case reason == "destroyed":
		d.hardStops.died(r, "it was destroyed outside cluster control, as by virsh destroy")
	case r.unmanaged, d.o.Hypervisor.ShutItselfDown(ctx, r.vm):
	case watched: // after SIGTERM, libvirt's reason is "shutdown" too
		d.hardStops.died(r, died)
	case reason != "shutdown":
		d.hardStops.died(r, "it ended while cmand or libvirtd was not watching, and there is no sign of a shutdown")
	}
}

// close marks a run as over, and reports whether it was not.
func (h *hardStops) close(r ownRun) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	run := h.ledger.Runs[r.service]
	if replaced := run == nil || run.Since != r.run.Since; replaced {
		return !r.run.Over
	}
	was := run.Over
	run.Over = true
	wait.Wake(h.unsaved)
	return !was
}

// died records the hard end of a closed run. The service may have been started again since.
func (h *hardStops) died(r ownRun, why string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.service != "vm:"+r.vm {
		why = "VM " + r.vm + ": " + why
	}
	s, _ := h.ledger.Add(hardstop.Stop{Service: r.service, Node: h.self, NodeName: h.config.NodeName(h.self), Noticed: now(),
		Since: r.run.Since, Seen: r.run.Seen, Cause: hardstop.Cause{Kind: hardstop.Died, At: now(), Reason: why}})
	h.publish(s)
}

// revive notes that a VM is running.
func (h *hardStops) revive(r ownRun) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.run.Over && h.ledger.Revive(r.service, h.self) {
		wait.Wake(h.unsaved)
	}
}
