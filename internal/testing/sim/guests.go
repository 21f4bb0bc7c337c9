package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// NewGuests adds start orders, heartbeats, faults inside the guests and the guest requests to the faults of another
// generator. Some schedules have few faults instead, and stricter checks.
func NewGuests(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 68))
	kind := r.IntN(8)
	switch kind {
	case 0:
		return newChain(seed, r)
	case 1:
		p := NewPlanned(seed)
		p.addOrder(r)
		return p
	}
	p := pick(r, New, NewServices, NewFaults, NewProbes, NewWitness, NewMaintenance, NewRolling, NewOtherTools, NewOtherTools)(seed)
	mixesReleases := kind == 2
	if p.promisesCalm() || mixesReleases {
		p = New(seed)
	}
	p.addOrder(r)
	g := generator{r: r, set: p.settings}
	if mixesReleases {
		p.addOlderRelease(r, between(r, 0, 40_000), g.node())
	}
	for _, c := range slices.Clone(p.Commands) {
		if c.Verb == "move-disk" {
			p.add(c.At-between(r, 0, 30), "resume "+c.Args[0]+" at "+g.node())
			c.Args[2] = pick(r, c.Args[2], "resume", "force-off") // its ambush
		}
	}
	for range 1 + r.IntN(5) {
		switch at, vm := between(r, 5000, 60_000), g.service(); r.IntN(6) {
		case 0:
			p.add(at, "poweroff "+vm)
		case 1:
			p.add(at, pick(r, "restart ", "stop ", "relocate ", "pause ")+vm+" at "+g.node())
			p.add(at+between(r, 0, 3000), "force-off "+vm+" at "+g.node())
			p.add(at+between(r, 0, 20_000), "enable "+vm+" at "+g.node())
		case 2:
			p.add(at, pick(r, "pause ", "reset ")+vm+" at "+g.node())
			p.add(at+between(r, 0, 20_000), "resume "+vm+" at "+g.node())
		default:
			p.add(at, fmt.Sprintf("inside %s %s", vm, pick(r, simhost.Panicked, simhost.Panicked, simhost.AgentStopped, simhost.AgentStuck)))
			p.add(at+between(r, 85_000, 115_000), "inside "+vm)
		}
	}
	return p
}

// addOlderRelease lets a node run the previous release for a while.
func (p *Schedule) addOlderRelease(r *rand.Rand, at int64, node string) {
	p.add(at, "upgrade "+node+" older")
	p.add(at+between(r, 5000, 40_000), "upgrade "+node)
}

// addOrder gives the services predecessors, and the VMs their guest attributes and boot times.
func (p *Schedule) addOrder(r *rand.Rand) {
	set := &p.settings
	if !strings.Contains(set.limits, "fault_timeout") {
		set.limits += ` fault_timeout="30"`
	}
	for i := range set.services {
		svc := &set.services[i]
		var after []string
		for _, earlier := range set.services[:i] {
			if r.IntN(4) > 0 {
				after = append(after, set.full(earlier.name))
			}
		}
		svc.attrs += fmt.Sprintf(` after="%s"`, strings.Join(after, ","))
		if isVM(set.full(svc.name)) {
			svc.attrs += fmt.Sprintf(` heartbeat="agent" guest_shutdown="%s" ready="%s" ready_delay="%d" ready_timeout="%d"`,
				pick(r, "restart", "disable"), pick(r, "agent", "agent", "started"), pick(r, 0, 0, 4), between(r, 5, 25))
			p.add(0, fmt.Sprintf("boots vm:%s %d", svc.name, pick(r, between(r, 0, 15_000), between(r, 0, 15_000), 1<<30)))
		}
	}
}

// newChain has a cold start, a failover and a hang, one after the other.
func newChain(seed uint64, r *rand.Rand) *Schedule {
	set := settings{version: 1, nodes: cluster.NodeIDs{1, 2, 3}, quick: true, limits: fmt.Sprintf(` fault_timeout="60" max_starts="%d"`, 1+r.IntN(3))}
	p := &Schedule{Seed: seed, settings: set}
	p.add(0, "ordered")
	for _, i := range r.Perm(len(allVMs)) {
		attrs := ` heartbeat="agent" ready="agent"`
		if i > 0 {
			attrs += fmt.Sprintf(` after="vm:%s"`, strings.Join(allVMs[:i], ",vm:"))
		}
		p.settings.services = append(p.settings.services, service{allVMs[i], true, attrs})
		p.add(0, fmt.Sprintf("boots vm:%s %d", allVMs[i], between(r, 0, 6000)))
	}
	g := generator{r: r, set: p.settings}
	vm := g.service()
	p.add(70_000, "down "+g.node())
	p.add(140_000, "inside "+vm+" panic")
	p.add(290_000, "revived "+vm)
	return p
}

// guests is the state of the checks in this file.
type guests struct {
	ordered      bool                   // nothing excuses a start before a predecessor is ready
	waitingSince map[rgmanager.Op]int64 // by the search that preceded the wait
	poweredOff   map[string]bool        // the VMs whose guest has ever shut itself down
}

// playGuest plays the commands of NewGuests and NewBalance that are no requests.
func (s *Sim) playGuest(o order) {
	switch o.verb {
	case "overload":
		s.overload(o)
	case "ordered":
		s.guests.ordered = true
	case "boots":
		s.world.BootTime[o.svc] = int64(o.number)
	}
	for _, h := range s.hosts {
		switch r := h.Runs[o.svc]; {
		case r == nil || !isVM(o.svc):
		case o.verb == "inside":
			r.Inside, r.InsideSince = simhost.Inside(strings.Join(o.args[1:], "")), s.now
		case o.verb == "revived" && r.Inside == simhost.Panicked:
			s.fail("I15", "%s has been hung for %d ms", o.svc, s.now-r.InsideSince)
		case o.verb == "poweroff":
			s.guests.poweredOff[o.svc] = true
			if vm := h.PowerOffGuest(o.svc); h.proc != nil {
				h.proc.changed(vm)
			}
		}
	}
}

// checkStartOrder fails if a VM starts before a predecessor is ready, in a schedule that promises the order.
func (s *Sim) checkStartOrder(p *process, name string) {
	if !s.guests.ordered {
		return
	}
	for _, before := range p.core.Conf().Service(name).After {
		if !slices.ContainsFunc(s.hosts, func(h *host) bool { return h.IsReady(before) }) {
			s.fail("order", "%s starts on node %d before %s is ready", name, p.h.ID, before)
		}
	}
}

// orderBound returns how long the start order may delay a service: the timeouts along its longest chain.
func orderBound(c *conf.Config, name string) (longest int64) {
	for _, before := range c.Service(name).After {
		longest = max(longest, c.Service(before).Guest().ReadyTimeout.Milliseconds()+orderBound(c, before))
	}
	return longest
}

// checkWaits is I15 for the start order, also during faults. Its premise is that timers can expire.
func (s *Sim) checkWaits() {
	const lag = 5000 // the interval of this check
	p, since := s.inStep(), s.guests.waitingSince
	held := func(h *host) bool {
		return h.slow > 0 || h.hangs > s.now-lag || h.ring != nil && h.ring.torn || h.proc != nil && h.proc.stalledUntil > s.now-lag
	}
	if p == nil || s.openUntil > s.now-lag || slices.ContainsFunc(s.hosts, held) {
		clear(since)
		return
	}
	for _, name := range p.core.Manager().Names() {
		j := p.core.Manager().Services[name].Job
		if j == nil || len(j.Awaits) == 0 {
			continue
		}
		switch {
		case since[j.Op] < p.viewAt:
			since[j.Op] = s.now
		case s.now-since[j.Op] > orderBound(p.core.Conf(), name)+lag:
			s.fail("I15", "%s has waited for %v for %d ms", name, j.Awaits, s.now-since[j.Op])
		}
	}
}

// hasOwnCause reports whether I20 allows a hard stop because an administrator has asked for it, or leaves it to
// checkGuestTask.
func (s *Sim) hasOwnCause(a rgmanager.Stop) bool {
	return a.IfHung || a.Forced && s.everRequested(a.Service, cluster.ForceOff)
}

// checkGuestTask is called before a task takes effect, and its result afterwards. A guest that is destroyed as hung
// must have been so for a minute (I20), and a request never ends the pause of a disk move (I19).
func (s *Sim) checkGuestTask(h *host, action rgmanager.Action) (after func()) {
	switch a := action.(type) {
	case rgmanager.Stop:
		r := h.Runs[a.Service]
		return func() {
			if destroyed := a.IfHung && h.Runs[a.Service] != r; destroyed && (r.Inside != simhost.Panicked || s.recent(r.InsideSince)) {
				s.fail("I20", "%s is destroyed on node %d as hung, but has been %q for %d ms", a.Service, h.ID, r.Inside, s.now-r.InsideSince)
			}
		}
	case local.DiskStep:
		image := h.ImageOf(a.Service)
		return func() {
			if h.ImageOf(a.Service) != image { // the checks follow a record by its TPM state
				h.WriteTPM(a.Service)
			}
		}
	case rgmanager.Control:
		held := h.DiskMoves()[a.Service].Phase == cluster.DiskStoring && h.VMState(a.Service).Suspended()
		return func() {
			if held && !h.VMState(a.Service).Suspended() {
				s.fail("I19", "%q ends the pause of a disk move", a)
			}
		}
	}
	return func() {}
}
