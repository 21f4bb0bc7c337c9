package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// carryOut performs an action on its node. A node that is down does nothing.
func (w *World) carryOut(a rgmanager.Action) {
	if !w.up.Has(a.Node()) {
		return
	}
	// A new operation on a service cancels any hanging operation on that service on the same node.
	if name := service(a); name != "" {
		w.stuckActions = slices.DeleteFunc(w.stuckActions, func(b rgmanager.Action) bool { return b.Node() == a.Node() && service(b) == name })
	}
	switch a := a.(type) {
	case rgmanager.Fence:
		w.fences = append(w.fences, a)
	case rgmanager.Inquire:
		// Scenarios have no network besides the cluster's. A lost node counts as off, so that its fencing begins at once.
		ev := rgmanager.Inquired{Op: a.Op, About: a.About}
		if a.Outside && w.m.Spares(a.About) {
			ev.Finding, ev.DeviceAnswers = rgmanager.FindingOff, true
		}
		w.step(ev)
	case rgmanager.PowerOn:
		// Report success, but leave the fenced node off until the scenario starts it.
		w.step(rgmanager.PoweredOn{Op: a.Op})
	case rgmanager.StopFencing:
		w.fences = slices.DeleteFunc(w.fences, func(f rgmanager.Fence) bool { return f.Op == a.Op })
	case rgmanager.Wait:
		w.wait(a)
	case rgmanager.Resume:
		w.resume(a)
	case rgmanager.Evict:
		if w.reached.Has(a.Victim) {
			w.evict(a.Victim)
			w.view()
		}
	case rgmanager.Depart:
		if w.rebooting.Has(a.On) {
			w.rebootHost(a.On)
		}
	case rgmanager.Probe, rgmanager.Unfence, rgmanager.Find, rgmanager.Start, rgmanager.Stop, rgmanager.Migrate, rgmanager.Convalesce, rgmanager.Stage, rgmanager.Activate,
		rgmanager.RebootTask, rgmanager.Control:
		if w.holds(a) {
			w.stuckActions = append(w.stuckActions, a)
			return
		}
		w.end(a)
	}
}

// holds reports whether an action hangs.
func (w *World) holds(a rgmanager.Action) bool {
	word, _, _ := strings.Cut(a.String(), " ")
	if task, ok := a.(rgmanager.RebootTask); ok && task.Step == cluster.RebootUpgrading {
		word = "hooks"
	}
	return w.stuck[word]
}

// service returns the service that an action starts, stops, migrates or convalesces, or "" for other actions.
func service(a rgmanager.Action) string {
	switch a := a.(type) {
	case rgmanager.Start:
		return a.Service
	case rgmanager.Stop:
		return a.Service
	case rgmanager.Migrate:
		return a.Service
	case rgmanager.Convalesce:
		return a.Service
	}
	return ""
}

// end completes an action on the simulated host and passes its result to the manager.
func (w *World) end(a rgmanager.Action) {
	if w.now += 10; w.refusesBusy(a) {
		return
	}
	h := w.hosts.Host(a.Node())
	switch a := a.(type) {
	case rgmanager.Probe:
		// The manager treats a member as up to date only after it has reported its VM records.
		if !w.m.Roster.IsZero() && w.m.AwaitsInventory(a.On) {
			w.step(rgmanager.RecordsReported{Node: a.On, Key: []byte(a.On.String())})
		}
		if ev := (rgmanager.DeviceChanged{Node: a.On}); w.m.AwaitsDevice(ev) {
			w.step(ev)
		}
		w.reportHealth(a.On)
		if ev := w.probed(a); ev.VMsUnknown && !a.VMsOptional {
			w.stuckActions = append(w.stuckActions, a)
		} else {
			w.dropOvertaken(a, ev)
			w.step(ev)
		}
	case rgmanager.Unfence:
		w.step(rgmanager.Unfenced{Op: a.Op, Node: a.On, At: w.now, Error: errorText(h.How("unfence", a.On.String()).Do(nil))})
	case rgmanager.Find:
		w.step(w.found(a))
	case rgmanager.Start:
		if err := cmp.Or(h.How("begin", a.Service).Do(nil), h.OldCopy(a.Service)); err != nil {
			w.step(rgmanager.Done{Op: a.Op, Node: a.On, At: w.now, Error: errorText(err), Unstarted: true})
			return
		}
		h.Defined[a.Service] = h.Defined[a.Service] || !w.defined
		others := w.hosts.On(a.Service).Without(a.On)
		err := h.Start(a.Service, a.Definition)
		for _, id := range others {
			if err == nil && !w.hosts.Host(id).Runs[a.Service].Manual {
				w.broken = fmt.Errorf("%s while it runs on %s", w.m.Named(a.String()), w.name(id))
				return
			}
		}
		w.done(a.Op, a.On, err)
	case rgmanager.Stop:
		// An injected stop failure applies even if the service is not running.
		w.done(a.Op, a.On, cmp.Or(h.How("stop", a.Service).Do(nil), h.Stop(a.Service)))
	case rgmanager.Migrate:
		w.step(w.migrated(a))
	case rgmanager.Convalesce:
		w.done(a.Op, a.On, h.How("convalesce", a.Service).Do(nil))
	case rgmanager.Control:
		w.done(a.Op, a.On, simhost.Hypervisor{Host: h}.Control(context.Background(), strings.TrimPrefix(a.Service, "vm:"), a.Verb))
	case rgmanager.RebootTask:
		w.endRebootTask(a)
	case rgmanager.Stage:
		if a.Text != "" {
			w.done(a.Op, a.On, h.How("stage", "").Do(nil))
		}
	case rgmanager.Activate:
		w.config = a.Text
		w.done(a.Op, a.On, h.How("activate", "").Do(nil))
	}
}

// dropOvertaken discards the hanging starts and migrations that a probe has overtaken. cmand answers a probe only
// when its operations have ended, so the manager takes those operations for lost.
func (w *World) dropOvertaken(probe rgmanager.Probe, answer rgmanager.Probed) {
	w.stuckActions = slices.DeleteFunc(w.stuckActions, func(a rgmanager.Action) bool {
		var op rgmanager.Op
		switch a := a.(type) {
		case rgmanager.Start:
			op = a.Op
		case rgmanager.Migrate:
			op = a.Op
		default:
			return false
		}
		return a.Node() == probe.On && op.N < probe.Op.N && !answer.VMsUnknown
	})
}

// migrated carries out a migration, unless the source's check of the target refuses it.
func (w *World) migrated(a rgmanager.Migrate) rgmanager.Done {
	h, ev := w.hosts.Host(a.On), rgmanager.Done{Op: a.Op, Node: a.On, At: w.now}
	var to *simhost.Host
	if w.reached.Has(a.To) {
		to = w.hosts.Host(a.To)
		if err := to.Refusal(a.Service, h); err != nil && h.Runs[a.Service] != nil {
			ev.Error, ev.Running, ev.Unstarted = err.Error(), true, true
			return ev
		}
	}
	here, err := h.Migrate(a.Service, to)
	ev.Error, ev.Running = errorText(err), here
	return ev
}

func (w *World) done(op rgmanager.Op, id cluster.NodeID, err error) {
	w.step(rgmanager.Done{Op: op, Node: id, At: w.now, Error: errorText(err), Lacking: errors.Is(err, cluster.ErrLacking)})
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// probed returns a node's response to a probe, which lists the services that it runs.
func (w *World) probed(a rgmanager.Probe) rgmanager.Probed {
	h := w.hosts.Host(a.On)
	ev := rgmanager.Probed{Op: a.Op, Node: a.On, At: w.now, Running: h.Names(), Definitions: map[string]rgmanager.Definition{}}
	if h.How("probe", "libvirtd").Do(nil) != nil {
		ev.Running = slices.DeleteFunc(ev.Running, func(name string) bool { return strings.HasPrefix(name, "vm:") })
		ev.VMsUnknown = true
		return ev
	}
	ev.Measurement = w.sizes.measure(a.On)
	for name := range h.Defined {
		ev.Definitions[name] = w.definition(h, name)
	}
	return ev
}

// found returns a node's response to a Find action: whether it runs each of the requested services.
func (w *World) found(a rgmanager.Find) rgmanager.Found {
	h, ev := w.hosts.Host(a.On), rgmanager.Found{Node: a.On, At: w.now}
	for _, q := range a.Services {
		ev.Services = append(ev.Services, rgmanager.FindResult{Op: q.Op, Running: h.Runs[q.Service] != nil, Emigrated: h.HasEmigrated(q.Service),
			Error: errorText(h.How("find", q.Service).Do(nil)), Definition: w.definition(h, q.Service), DeviceUses: h.DeviceUses(q.Service)})
	}
	return ev
}

// definition returns a node's definition of a VM. It is empty unless the scenario has used the command
// "defined SERVICE NODE".
func (w *World) definition(h *simhost.Host, name string) rgmanager.Definition {
	if !w.defined {
		return rgmanager.Definition{}
	}
	return rgmanager.Definition{XML: h.DefinitionOf(name)}
}

// fenced completes the pending fence attempt against a node. If `why` is not empty, the agent fails with that
// error. Otherwise the agent reports success and, unless a false success was injected, fences the node. If
// the victim was still in the corosync membership, a view change follows.
func (w *World) fenced(victim cluster.NodeID, why string) error {
	for _, a := range w.fences {
		if a.Victim != victim {
			continue
		}
		w.fences = slices.DeleteFunc(w.fences, func(b rgmanager.Fence) bool { return a == b })
		method, device := w.device(a)
		if device == "" && w.Auto {
			why = cmp.Or(why, "no fence device is configured")
		}
		ev := rgmanager.Fenced{Op: a.Op, Victim: victim, At: w.now, Error: why}
		if device != "" {
			ev.Attempts = []cluster.Attempt{{Method: method, Device: device, Error: why}}
		}
		was := w.reached.Has(victim)
		switch {
		case why != "":
		case !w.lies(victim) && a.Fabric:
			// Fabric fencing cuts the node off from storage, so its services count as stopped.
			w.evict(victim)
		case !w.lies(victim):
			w.powerOff(victim)
		case !was:
			w.surviveUnseen(victim)
		}
		w.step(ev)
		if was && !w.reached.Has(victim) {
			w.view()
		}
		return nil
	}
	return fmt.Errorf("no fence attempt is pending for %s", w.name(victim))
}

// device returns the method that a fence attempt uses and its first device, or empty strings if there is no
// device.
func (w *World) device(f rgmanager.Fence) (method, device string) {
	methods := w.m.Conf().NodeByID(f.Victim).Fence
	if f.Method >= len(methods) || len(methods[f.Method].Devices) == 0 {
		return "", ""
	}
	return methods[f.Method].Name, methods[f.Method].Devices[0].Name
}

// lies reports whether the fence agents for victim report success without fencing it.
func (w *World) lies(victim cluster.NodeID) bool {
	return w.hosts.Host(victim).How("fence", victim.String()) == simhost.Lies
}

// evict kills a node's corosync, which also stops its cmand and its VMs.
func (w *World) evict(id cluster.NodeID) {
	if w.up.Has(id) {
		w.memberLeft(id, cluster.NodeDown)
	}
	clear(w.hosts.Host(id).Runs)
	w.reached = w.reached.Without(id)
}

// elapse expires the oldest timer that is still pending.
func (w *World) elapse() error {
	w.timers = slices.DeleteFunc(w.timers, func(a rgmanager.Wait) bool { return !w.m.TimerPending(a.ID) })
	if len(w.timers) == 0 {
		return errors.New("no timer is pending")
	}
	i := w.nextTimer()
	a := w.timers[i]
	w.timers = slices.Delete(w.timers, i, i+1)
	w.now += a.For.Milliseconds()
	w.step(rgmanager.Elapsed{Wait: a.ID, At: w.now})
	return nil
}

// lastTry reports whether a fence attempt is the last of its round: the last method, run by the last member.
func (w *World) lastTry(f rgmanager.Fence) bool {
	return f.Method+1 >= len(w.m.Conf().NodeByID(f.Victim).Fence) && !slices.ContainsFunc(w.up, func(id cluster.NodeID) bool { return id > f.On })
}

// settle completes fence attempts and expires timers until nothing is pending. It returns early if fencing, or
// asking the nodes where a service runs, keeps failing and would be retried forever.
func (w *World) settle() {
	failed, timersLeft := false, 10*len(w.m.Conf().Nodes)
	for _, s := range w.m.Conf().Services {
		if g := s.Guest(); g.ProbesReady() || g.ReadyDelay > 0 {
			timersLeft++
		}
	}
	for w.broken == nil && timersLeft > 0 {
		w.reportGuests()
		switch {
		case len(w.fences) > 0:
			f := w.fences[0]
			why := errorText(w.hosts.Host(f.On).How("fence", f.Victim.String()).Do(nil))
			_, device := w.device(f)
			failed = failed || (why != "" || device == "" && w.Auto || w.lies(f.Victim)) && w.lastTry(f)
			if err := w.fenced(f.Victim, why); err != nil {
				return
			}
		case failed || w.elapse() != nil:
			return
		default:
			w.reportRequests()
			timersLeft--
		}
	}
}

// verifiesFencing reports whether an agent has reported success for a node, and the manager still waits for that
// node to leave the membership.
func (w *World) verifiesFencing(id cluster.NodeID) bool {
	n := w.m.Nodes[id]
	return n != nil && (n.ManualFence != nil || n.State == "fence claimed")
}

// surviveUnseen handles a false success against a node that is unreachable, or becomes so while the success is
// being verified. The cluster cannot tell that from a power-off. The node's services are marked as unknown to the
// cluster, which exempts them from the invariant checks.
func (w *World) surviveUnseen(victim cluster.NodeID) {
	for _, r := range w.hosts.Host(victim).Runs {
		r.Manual = true
	}
}
