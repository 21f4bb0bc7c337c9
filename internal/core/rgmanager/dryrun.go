package rgmanager

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
)

// maxSteps limits the number of operations in a simulation (type trial). A simulation that needs more steps
// is assumed to be looping.
const maxSteps = 100_000

// Try performs a dry run of a request. It returns the result, the node that would then run the service, and
// the operations that would be performed. The manager itself does not change. A Start or Migrate fails if
// the reported problems predict a failure, or if the `predictFailure` callback returns a reason.
func (m *Manager) Try(r Request, predictFailure func(Action) string) (cluster.Result, cluster.NodeID, cluster.DryRun) {
	return m.TryInTurn(predictFailure)(r)
}

// TryInTurn returns a function like Try for consecutive requests. Each request sees the state that the
// previous one left.
func (m *Manager) TryInTurn(predictFailure func(Action) string) func(Request) (cluster.Result, cluster.NodeID, cluster.DryRun) {
	t, first := &dryRun{predictFailure: predictFailure, stopWarnings: m.replacedImages()}, true
	state, err := m.Snapshot()
	if err == nil {
		t.m, err = Restore(state)
	}
	return func(r Request) (cluster.Result, cluster.NodeID, cluster.DryRun) {
		if err != nil {
			return cluster.Failure, 0, cluster.DryRun{Steps: []string{err.Error()}}
		}
		t.request, t.reply, t.DryRun = r, nil, cluster.DryRun{Steps: []string{}}
		if slices.Contains(placingVerbs, r.Verb) {
			t.Candidates = t.m.candidatesFor(r)
		}
		if first {
			t.underWay()
			t.pending = t.m.laterMoves()
			first = false
		}
		if s := t.m.Services[r.Service]; s != nil && r.Verb == cluster.Migrate && r.Target == 0 {
			t.Target = t.m.migrationTarget(s)
			t.request.Target = t.Target
		}
		alone := len(t.todo) == 0
		t.step(t.request)
		t.run()
		reply := cmp.Or(t.reply, &Reply{Result: cluster.TryAgain})
		t.Problem, t.reply = reply.Problem, nil
		if alone && len(t.todo) > 0 { // the request also causes what follows its reply, such as the start of a dependent service
			t.run()
		}
		if r.Verb == cluster.MaintenanceOff && reply.Result == cluster.Success {
			t.fenceMissing()
		}
		if r.Verb == cluster.Drain {
			t.warnOfNewRisks(m)
		}
		t.listLaterMoves()
		return reply.Result, reply.Owner, t.DryRun
	}
}

// placingVerbs are the requests that start or move their service, so that the rating of the nodes matters.
var placingVerbs = []cluster.Verb{cluster.Enable, cluster.Restart, cluster.Relocate, cluster.Migrate}

// dryRun is a simulation in which every operation succeeds unless it is predicted to fail.
type dryRun struct {
	cluster.DryRun
	m              *Manager // a copy of the real manager
	request        Request
	predictFailure func(Action) string // if nil, only reported problems cause failures
	// facts holds the nodes' answers in the dry run of a rolling reboot. Without them, such a reboot does not advance.
	facts   map[cluster.NodeID]cluster.RebootFacts
	todo    []Action
	reply   *Reply
	entries []cluster.Entry // the simulated history
	// stopWarnings holds, by service, what its stop would cost.
	stopWarnings map[string]string
	strays       map[string]stray    // what the nodes would find beyond the started services
	stopped      []string            // the services that were stopped
	pending      []cluster.LaterMove // the moves that would follow without the current request
}

// failure returns why an operation is predicted to fail, or "" if it would succeed.
func (t *dryRun) failure(a Action) string {
	if why := t.m.predict(a); why != "" || t.predictFailure == nil {
		return why
	}
	return t.predictFailure(a)
}

// warnOfDefect reports a start after which the VM would not work correctly.
func (t *dryRun) warnOfDefect(a Start) {
	s := t.m.Services[a.Service]
	if s == nil || s.LastOwner == a.On {
		return
	}
	if _, text := t.m.defect(s, s.LastOwner, a.On); text != "" {
		t.Warnings = append(t.Warnings, s.name+": "+text)
	} else if _, checked := t.m.node(a.On).Health.Services[s.name]; checked && t.m.unproven(s, a.On) {
		t.Warnings = append(t.Warnings, s.name+": the start on "+t.m.nodeName(a.On)+" is unproven, because the service has not run there")
	}
}

// step applies an event to the copy and collects the resulting actions.
func (t *dryRun) step(ev Event) { t.take(t.m.Step(ev)) }

// replacedImages returns the warning for the stop of each VM whose image was replaced.
func (m *Manager) replacedImages() map[string]string {
	warnings := map[string]string{}
	for _, s := range m.order {
		if d := s.Impairment.Discrepancy; d.Kind.Replaced() {
			warnings[s.name] = s.name + ": the next start would lose the guest's data on a disk: " + d.Detail
		}
	}
	return warnings
}

// run completes operations until the request is answered or none is left.
func (t *dryRun) run() {
	for i := 0; t.reply == nil && i < maxSteps; i++ {
		if len(t.todo) == 0 {
			if !t.awaitIdle() && !t.awaitPredecessor() {
				return
			}
			continue
		}
		next := t.todo[0]
		t.todo = t.todo[1:]
		t.end(next)
	}
}

// awaitIdle lets a busy VM that delays a drain become idle, and reports whether there was one.
func (t *dryRun) awaitIdle() bool {
	i := slices.IndexFunc(t.m.order, t.m.delaysDrain)
	if i >= 0 {
		s := t.m.order[i]
		t.Steps = append(t.Steps, fmt.Sprintf("wait for %s, which is busy: %s", s.name, s.Busy))
		t.step(BusyChanged{Node: s.Owner, Service: s.name})
	}
	return i >= 0
}

// awaitPredecessor lets a booting VM that delays a start become ready, or else lets a predecessor time out. It reports
// whether there was one.
func (t *dryRun) awaitPredecessor() bool {
	var next Event
	for _, s := range t.m.sequenced {
		switch ready, awaited := t.m.AwaitedReady(s.name); {
		case len(s.delayed()) == 0:
		case awaited:
			next = ready
		case s.booting():
			next = Elapsed{Wait: s.Boot.Delay}
		case next == nil && s.Turn.Timer != (Op{}):
			next = Elapsed{Wait: s.Turn.Timer}
		}
	}
	if next != nil {
		t.step(next)
	}
	return next != nil
}

func (t *dryRun) take(actions []Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case Reply:
			if a.ID == t.request.ID {
				t.reply = &a
			}
		case History:
			t.entries = append(t.entries, a.Entry)
			if a.Entry.What == cluster.EntryWait {
				t.Steps = append(t.Steps, a.Entry.Service+" "+a.Entry.Reason)
			}
		case Start, Stop, Migrate, Convalesce, Control:
			// Operations on other services are listed too, because the request caused them.
			t.Steps = append(t.Steps, t.m.Named(a.String()))
			if failure := t.failure(a); failure != "" {
				t.Steps[len(t.Steps)-1] += " (would fail: " + failure + ")"
				t.NotReady = true
			} else if start, ok := a.(Start); ok {
				t.warnOfDefect(start)
			} else if stop, ok := a.(Stop); ok && t.stopWarnings[stop.Service] != "" {
				t.Warnings = append(t.Warnings, t.stopWarnings[stop.Service])
			}
			t.todo = append(t.todo, a)
		case Fence:
			// Ending maintenance mode can fence nodes. dryRun.fenceMissing simulates the result.
			t.Steps = append(t.Steps, t.m.Named(a.String()))
		case Inquire:
			if !t.m.node(a.About).down() {
				t.Steps = append(t.Steps, t.m.Named(Fence{On: a.On, Victim: a.About}.String())+" (unless it is running the cluster)")
			}
		case RebootTask:
			if t.facts != nil {
				t.todo = append(t.todo, a)
			}
		case Find, Probe, Stage, Activate, Unfence:
			t.todo = append(t.todo, a)
		}
	}
	if stored := t.m.AwaitedStore(); stored != nil {
		t.step(stored)
	} else if t.m.Switch != nil && t.m.awaitsDisarmedStamp() {
		stamp := t.m.EpochStamp()
		t.step(DiskEpoch{Ring: t.m.Ring, Epoch: stamp.Epoch, Missed: stamp.Missed})
	}
}

// underWay adds the operations that are already in progress to the simulation.
func (t *dryRun) underWay() {
	for _, name := range t.m.Names() {
		s := t.m.Services[name]
		j := s.Job
		if j == nil {
			continue
		}
		switch j.Phase {
		case starting:
			t.todo = append(t.todo, t.m.withIncarnation(Start{Op: j.Op, On: j.Node, Service: name}))
		case stopping, cleaning:
			t.todo = append(t.todo, t.m.withIncarnation(Stop{Op: j.Op, On: j.Node, Service: name}))
		case migrating:
			t.todo = append(t.todo, t.m.withIncarnation(Migrate{Op: j.Op, On: j.Node, Service: name, To: j.Target}))
		case convalescing:
			t.todo = append(t.todo, t.m.withIncarnation(Convalesce{Op: j.Op, On: j.Node, Service: name}))
		case controlling:
			t.todo = append(t.todo, t.m.withIncarnation(Control{Op: j.Op, On: j.Node, Service: name}))
		case finding, settling:
			for _, id := range j.Awaiting {
				t.todo = append(t.todo, t.m.withIncarnation(Find{On: id, Services: []FindQuery{{Op: j.Op, Service: name}}}))
			}
		default:
			continue
		}
		if name == t.request.Service {
			t.Steps = append(t.Steps, fmt.Sprintf("wait for the current operation: %s on %s", j.Kind, t.m.nodeName(j.Node)))
		}
	}
}

// end simulates the completion of an operation.
func (t *dryRun) end(a Action) {
	t.m.Now++ // each operation takes some time
	now := t.m.Now
	switch a := a.(type) {
	case Start:
		failure := t.failure(a)
		t.step(Done{Op: a.Op, Node: a.On, At: now, Error: failure, Unstarted: failure != ""})
	case Stop:
		t.stopped = append(t.stopped, a.Service)
		delete(t.strays, a.Service)
		t.step(Done{Op: a.Op, Node: a.On, At: now})
	case Stage:
		t.step(Done{Op: a.Op, Node: a.On, At: now})
	case Activate:
		t.step(Done{Op: a.Op, Node: a.On, At: now})
	case Unfence:
		t.step(Unfenced{Op: a.Op, Node: a.On, At: now})
	case Migrate:
		delete(t.strays, a.Service)
		failure := t.failure(a)
		t.step(Done{Op: a.Op, Node: a.On, At: now, Error: failure, Running: failure != "", Unstarted: failure != ""})
	case Convalesce:
		t.step(Done{Op: a.Op, Node: a.On, At: now})
	case Control:
		t.step(Done{Op: a.Op, Node: a.On, At: now})
	case RebootTask:
		t.endRebootTask(a)
	case Probe:
		ev := Probed{Op: a.Op, Node: a.On, At: now}
		for _, name := range t.m.Names() {
			if t.runs(name, a.On) {
				ev.Running = append(ev.Running, name)
			}
		}
		t.step(ev)
	case Find:
		ev := Found{Node: a.On, At: now}
		for _, q := range a.Services {
			ev.Services = append(ev.Services, FindResult{Op: q.Op, Running: t.runs(q.Service, a.On), DeviceUses: t.m.reportedUses(q.Service, a.On)})
		}
		t.step(ev)
	}
}

// Named replaces the node IDs in the text of an event or action with node names.
func (m *Manager) Named(text string) string {
	return nodeIDRef.ReplaceAllStringFunc(text, func(ref string) string {
		text, id, _ := strings.Cut(ref, " ")
		n, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return ref
		}
		return text + " " + m.nodeName(cluster.NodeID(n))
	})
}

var nodeIDRef = regexp.MustCompile(`\b(on|by|about|to|from|fence|fencing|unfence|evict|probe|depart) (\d+)\b`)
