package scenario

import (
	"fmt"
	"strings"

	"fangnetz/internal/core/rgmanager"
)

// toolVerbs describe what other tools do to a VM.
var toolVerbs = []verb{
	{name: "busy", syntax: "SERVICE", help: "begin a backup job of the running VM", run: (*World).useTool},
	{name: "idle", syntax: "SERVICE", help: "end that job", run: (*World).useTool},
	{name: "emigrate", syntax: "SERVICE", help: "migrate the VM with virsh to a host outside the cluster", run: (*World).useTool},
	{name: "virsh-start", syntax: "SERVICE NODE", help: "ask the start guard whether virsh may start the VM on the node", run: (*World).askStartGuard},
}

func (w *World) useTool(v string, a *args) error {
	name := a.services[0]
	r, _ := w.m.Ownership(name)
	if !w.up.Has(r.Owner) || !strings.HasPrefix(name, "vm:") || w.hosts.Host(r.Owner).Runs[name] == nil {
		return fmt.Errorf("%s is not a running VM", name)
	}
	switch h := w.hosts.Host(r.Owner); v {
	case "busy":
		h.Runs[name].Job = "a backup is running"
	case "idle":
		h.Runs[name].Job = ""
		w.step(rgmanager.BusyChanged{Node: r.Owner, Service: name})
	default:
		h.Emigrate(name)
		w.step(rgmanager.UnexpectedState{Node: r.Owner, At: w.now, Service: name, Emigrated: true})
		w.step(rgmanager.Broken{Node: r.Owner, At: w.now, Service: name, Op: r.Op, Reason: "shut off, migrated"})
	}
	return nil
}

func (w *World) askStartGuard(_ string, a *args) error {
	if !w.up.Has(a.nodes[0]) {
		return fmt.Errorf("%s is down", w.name(a.nodes[0]))
	}
	w.step(rgmanager.ManualStart{ID: "guard", From: a.nodes[0], Service: a.services[0]})
	return nil
}

// refusesBusy reports whether a backup job prevents a move, and then answers the action.
func (w *World) refusesBusy(a rgmanager.Action) bool {
	r := w.hosts.Host(a.Node()).Runs[service(a)]
	if r == nil || r.Job == "" {
		return false
	}
	refusal := rgmanager.Done{Node: a.Node(), At: w.now, Error: r.Job, Busy: r.Job, Running: true, Unstarted: true}
	if m, ok := a.(rgmanager.Migrate); ok && !m.Force {
		refusal.Op = m.Op
	} else if stop, ok := a.(rgmanager.Stop); ok && stop.IfIdle {
		refusal.Op = stop.Op
	} else {
		r.Job = ""
		return false
	}
	w.step(refusal)
	return true
}
