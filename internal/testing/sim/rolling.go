package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// NewRolling makes a schedule with rolling reboots. Most of them run among the faults of another generator.
func NewRolling(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 52))
	p := pick(r, New, New, NewServices, NewFaults, NewDevice, NewMaintenance, NewAbsences)(seed)
	if r.IntN(4) == 0 {
		return undisturbedRolling(p, r)
	}
	if r.IntN(2) == 0 { // with fewer faults, the plan gets further
		p.Commands = slices.DeleteFunc(p.Commands, func(c Command) bool { return c.Verb != "up" && r.IntN(3) > 0 })
	}
	delay := between(r, 0, 150_000)
	p.Commands = slices.DeleteFunc(p.Commands, func(c Command) bool { return c.Verb == "spared" || c.Verb == "runs" })
	for i := range p.Commands {
		p.Commands[i].At += delay
	}
	g := generator{r: r, set: p.settings}
	for i := range 1 + r.IntN(4) {
		request := fmt.Sprintf("reboot %s %s", pick(r, "all", "all", g.node()), pick(r, "", "stop-vms", "stop-vms", "if-needed"))
		if i > 0 && r.IntN(3) == 0 {
			request = "cancel-reboot"
		}
		p.add(between(r, 8000, 20_000+int64(i)*60_000), request+" at "+g.node())
	}
	for range r.IntN(3) {
		p.add(0, pick(r, "hook "+g.node()+" "+pick(r, "fails", "restarts", "restarts"), fmt.Sprintf("boots %s %d", g.node(), pick(r, 1000, 200_000))))
	}
	return p
}

// undisturbedRolling replaces the faults of a schedule with one rolling reboot, for which every node may ask.
func undisturbedRolling(p *Schedule, r *rand.Rand) *Schedule {
	set := &p.settings
	p.Commands = nil
	p.add(0, "planned")
	p.add(30_000, "undisturbed")
	switch g := (generator{r: r, set: *set}); r.IntN(4) {
	case 0: // the plan may have to stop, for a domain, the votes or a lost device
		if set.device != "" && r.IntN(2) == 0 {
			p.add(20_000, "vote lost")
		}
	case 1:
		p.add(10_000, "leave "+g.node())
	default:
		set.weighted, set.expected, set.domains, set.agents = false, 0, nil, ""
		set.twoNode = len(set.nodes) == 2 && set.device == ""
		set.services = []service{{name: "a", autostart: true}, {name: "b", autostart: true}, {name: "c", autostart: true}}
		p.add(100_000+90_000*int64(len(set.nodes)), "rebooted")
	}
	all := r.IntN(2) == 0
	for _, id := range set.nodes {
		request := "reboot " + nodeName(id)
		if all {
			request = "reboot all"
		}
		p.add(0, "hook "+nodeName(id)+" "+pick(r, "works", "restarts"))
		p.add(between(r, 60_000, 62_000), request+" at "+nodeName(id))
	}
	p.add(300_000, "vote works")
	return p
}

// rebootOptions shorten the timeouts, so that a schedule outlasts them.
var rebootOptions = cluster.RebootOptions{HookTimeout: 60, BootTimeout: 150}

// patching is a host's part in a rolling reboot.
type patching struct {
	hook      string          // what its hook does: "fails", "restarts" (cmand), or nothing
	hooksEnd  map[int64]int64 // by run, since the boot: when the hooks end
	bootTakes int64           // 0 selects a random time
	rebooting bool            // it boots when it has gone down
	awaited   string          // the boot that a plan has ended, until the host is a member again
}

// rolling is the state of I21: a rolling reboot takes down at most one node at a time, and never costs quorum.
type rolling struct {
	requested bool
	homes     map[string]*host // set by the command `undisturbed`, after which no VM may stop
	yielding
}

// patch plays the commands of this file that concern a host.
func (o order) patch(h *host) {
	switch o.verb {
	case "hook":
		h.hook = o.args[0]
	case "boots":
		h.bootTakes = int64(o.number)
	}
}

// roll plays the other commands of this file.
func (s *Sim) roll(o order) {
	switch o.verb {
	case "reboot", "cancel-reboot":
		r := rgmanager.RebootRequest{All: slices.Contains(o.args, "all"), Cancel: o.verb == "cancel-reboot", Options: rebootOptions}
		r.Options.StopVMs, r.Options.IfNeeded = slices.Contains(o.args, "stop-vms"), slices.Contains(o.args, "if-needed")
		for _, h := range o.nodes {
			r.Nodes = append(r.Nodes, h.ID)
		}
		s.requestReboot(o.at, r)
	case "undisturbed":
		s.rolling.homes = map[string]*host{}
		for _, h := range s.hosts {
			for _, name := range h.Names() {
				s.rolling.homes[name] = h
			}
		}
	case "rebooted":
		s.checkAllRebooted()
	}
}

func (s *Sim) requestReboot(at *host, r rgmanager.RebootRequest) {
	s.rolling.requested, s.left, s.wanted[string(cluster.Drain)+" "] = true, true, true
	s.ask(at, &request{verb: "reboot"}, func(id string) rgmanager.Event {
		r.ID, r.From, r.By = id, at.ID, "root"
		return r
	})
}

// rebootTaskBegun returns how long a task takes. The hooks run once, and outlive their cmand.
func (p *process) rebootTaskBegun(a rgmanager.RebootTask) int64 {
	h, s := p.h, p.h.s
	switch a.Step {
	case cluster.RebootRebooting:
		s.checkRebootSafe(p, a)
	case cluster.RebootUpgrading:
		if h.hooksEnd[a.Run] == 0 {
			h.hooksEnd[a.Run] = s.now + between(h.rng, 100, 30_000)
			if h.hook == "restarts" {
				h.restartTakes = between(h.rng, 100, 20_000)
				p.input(func() []local.Effect { return p.core.Restart(s.time()) })
			}
		}
		return max(1, h.hooksEnd[a.Run]-s.now)
	}
	return between(h.rng, 1, 500)
}

func (p *process) performRebootTask(a rgmanager.RebootTask) rgmanager.Event {
	h, done := p.h, rgmanager.RebootTaskDone{Op: a.Op}
	switch {
	case a.Step == cluster.RebootChecking && p.core.Manager() != nil:
		var facts cluster.RebootFacts
		if h.ID%2 == 1 {
			facts.Reasons = []string{"a newer kernel is installed"}
		}
		return p.core.Manager().CheckReboot(a, facts, nil)
	case a.Step == cluster.RebootUpgrading && h.hook == "fails":
		done.Error = "the hook failed"
	case a.Step == cluster.RebootRebooting:
		h.shutdown, h.rebooting = true, true
		p.input(func() []local.Effect { return p.core.Leave(h.s.time(), true) })
	}
	return done
}

// bootAfterReboot starts a host that has gone down for a reboot.
func (h *host) bootAfterReboot() {
	if clear(h.hooksEnd); !h.rebooting {
		return
	}
	h.rebooting = false
	if h.bootTakes == 0 {
		h.bootTakes = between(h.rng, 5000, 40_000)
	}
	h.s.after(h.bootTakes, h.boot)
}

// checkRebootSafe is I21 at the moment when a node is told to reboot.
func (s *Sim) checkRebootSafe(p *process, a rgmanager.RebootTask) {
	h, m := p.h, p.core.Manager()
	var staying cluster.NodeIDs
	for _, o := range s.hosts {
		if o != h && s.violated(i21OneNode, subject{}, o.awaited != "") {
			s.fail("I21", "node %d is told to reboot before node %d has returned", h.ID, o.ID)
		}
		if life, _ := m.CheckInvariants(o.ID); o != h && life == "ready" {
			staying = staying.With(o.ID)
		}
	}
	if len(staying) == 0 || !m.Conf().Tally(staying, staying, m.ExpectedOverride).Enough() {
		s.fail("I21", "node %d is told to reboot, and the nodes %v have no quorum", h.ID, staying)
	}
	for _, name := range h.Names() {
		if isVM(name) && m.Conf().Service(name) != nil && s.violated(i21Guest, subject{service: name}, true) {
			s.fail("I21", "node %d is told to reboot while it runs %s", h.ID, name)
		}
	}
	h.awaited = h.bootID()
}

// followPlan notes what an ordered event means for the checks of a rolling reboot.
func (s *Sim) followPlan(p *process, ev rgmanager.Event) {
	m := p.core.Manager()
	if m == nil {
		return
	}
	if s.followDrains(m, ev); !s.rolling.requested {
		return
	}
	r, _ := ev.(rgmanager.RebootRequest)
	for _, h := range s.hosts {
		// After a cancellation, the administrator decides whether another node may go.
		if back := isMember(m, h.ID) && m.Member(h.ID).BootID != h.awaited; back || r.Cancel {
			h.awaited = ""
		}
		if m.Nodes[h.ID] != nil && !m.Nodes[h.ID].Drained {
			s.drained[h.ID] = s.now // the plan drains without a request
		}
	}
	if s.rolling.homes != nil && m.Stopping && m.Rolling != nil && !s.faultsOff && s.everRebooting() {
		s.fail("I21", "the rolling reboot stops the cluster")
	}
}

func (s *Sim) everRebooting() bool {
	return slices.ContainsFunc(s.hosts, func(h *host) bool { return h.rebooting || h.Boots > 1 })
}

// checkUndisturbed fails if a VM is stopped during a rolling reboot that has no fault and no permission for that.
func (s *Sim) checkUndisturbed(h *host, name string) {
	if s.rolling.requested && s.rolling.homes[name] != nil && isVM(name) && h.Runs[name] != nil && !s.faultsOff {
		s.fail("I21", "the rolling reboot stops %s on node %d", name, h.ID)
	}
}

// checkAllRebooted is the command `rebooted`: each host has rebooted once, and runs its VMs again.
func (s *Sim) checkAllRebooted() {
	for _, h := range s.hosts {
		if h.Boots != 2 {
			s.fail("I21", "node %d has booted %d times; want 2", h.ID, h.Boots)
		}
	}
	for _, name := range sorted(s.rolling.homes) {
		if h := s.rolling.homes[name]; h.Runs[name] == nil {
			s.fail("I21", "%s has not returned to node %d", name, h.ID)
		}
	}
}

// planTime limits a rolling reboot after the last fault, in milliseconds.
const planTime = 30 * 60_000

// endPlan waits until the rolling reboot has ended. If it stops, an administrator cancels it.
func (s *Sim) endPlan() {
	deadline := s.now + planTime
	for quietSince := s.now; s.rolling.requested && s.broken == nil && s.now < quietSince+healTime/2; s.run(s.now + 5000) {
		p := s.inStep()
		if slices.ContainsFunc(s.hosts, func(h *host) bool { return h.rebooting }) && s.now < deadline {
			quietSince = s.now
		}
		if p == nil {
			continue
		}
		switch plan := p.core.Manager().Status(p.h.ID).Reboot; {
		case !plan.Open():
			continue
		case s.now > deadline:
			s.fail("I21", "the rolling reboot does not end: %s", plan.Notice())
		case plan.State == cluster.PlanStopped:
			s.requestReboot(p.h, rgmanager.RebootRequest{Cancel: true})
		}
		quietSince = s.now
	}
}
