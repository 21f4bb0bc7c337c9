package sim

import (
	"slices"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// rules remembers what it takes to see that a service is not put where
// cluster.conf or an administrator does not want it. What has changed only just
// now is left alone: a decision may be older.
type rules struct {
	stands  map[string]stand          // services that are started, and that nothing is being done with
	ran     map[string]int64          // when a service last had an owner
	home    map[string]cluster.NodeID // where it was started last
	drained map[cluster.NodeID]int64
	// drainOrdered is when the cluster has taken up the latest drain. Without quorum, that is long after the request.
	drainOrdered map[cluster.NodeID]int64
	paced        pace
	bereft       map[string]int64 // services that run without what they depend on: since when
	idle         map[string]int64 // services that could run and do not: since when
	down         map[string]int64 // likewise after the last fault, and paused VMs
	failing      map[string]bool  // services whose last start failed, or has found their file system mounted
	// stopRequested marks the services whose latest stop belongs to an administrator's request.
	stopRequested map[string]bool
}

// stand is where a service is, and since when.
type stand struct {
	on    cluster.NodeID
	since int64
}

const (
	brief = 20_000 // a decision that waits for an answer
	long  = 60_000 // one that waits for a slot, too
)

func newRules() rules {
	return rules{stands: map[string]stand{}, ran: map[string]int64{}, home: map[string]cluster.NodeID{}, drained: map[cluster.NodeID]int64{}, bereft: map[string]int64{},
		idle: map[string]int64{}, down: map[string]int64{}, failing: map[string]bool{}, stopRequested: map[string]bool{}, drainOrdered: map[cluster.NodeID]int64{}}
}

// saw takes in how a service stands.
func (r *rules) saw(name string, rec rgmanager.Ownership, now int64) {
	if rec.Owner != 0 {
		r.ran[name] = now
	}
	switch {
	case !rec.Started:
		delete(r.stands, name)
	case r.stands[name].on != rec.Owner:
		r.stands[name], r.home[name] = stand{rec.Owner, now}, rec.Owner
	}
}

// lockedUp looks whether a node is told to start something by an event before
// and after which everything was locked. An order to await an earlier start makes no request of libvirtd.
func (s *Sim) lockedUp(p *process, effects []local.Effect) {
	m := p.core.Manager()
	locked := m != nil && m.Locked
	if event := func(e local.Effect) bool { _, ok := e.(local.Applied); return ok }; locked && p.locked && slices.ContainsFunc(effects, event) {
		for _, e := range effects {
			if t, ok := e.(*local.Task); ok {
				if a, ok := t.Action.(rgmanager.Start); ok && !a.Awaits {
					s.fail("rule", "%s is started on node %d, though services are locked", a.Service, p.h.ID)
				}
			}
		}
	}
	p.locked = locked
}

// asked takes in a request for a node.
func (r *rules) asked(w *request, now int64) {
	if w.verb == cluster.Drain || w.verb == cluster.Undrain {
		r.drained[w.target] = now
	}
}

// placed looks whether a service may be started on a node, or moved there. One
// that an administrator wanted started or moved may end as a last resort where the
// request was made; one that was moved with virsh may be restarted there.
func (s *Sim) placed(p *process, name string, on cluster.NodeID, start bool) {
	c := p.core.Conf()
	svc := c.Service(name)
	about := subject{service: name}
	if svc == nil || s.exempt(rulePlacement, about) {
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	inPlace := start && (lastOwner(st, name) == on || s.home[name] == on) // the latter after a relocation that failed
	restartsHere := inPlace || start && s.requestedOn(name, on, cluster.Restart)
	if d := domainOf(c, svc); d != nil && d.Restricted && !lists(c, d, on) && !restartsHere {
		s.fail("rule", "%s is put on node %d, which its domain does not have", name, on)
	}
	inPlace = restartsHere || start && s.requestedOn(name, on, cluster.Enable, cluster.Relocate)
	for i := range c.Services {
		o := &c.Services[i]
		rec, _ := m.Ownership(o.FullName())
		at := s.stands[o.FullName()]
		there := rec.Started && rec.Owner == on && at.on == on && at.since < s.now-brief
		conflict := !inPlace && (svc.Exclusive > 0 || o.Exclusive > 0)
		if o != svc && there && s.violated(ruleExclusive, subject{service: name, peer: o.FullName()}, conflict) {
			s.fail("rule", "%s is put on node %d, where %s is: one of them is exclusive", name, on, o.FullName())
		}
	}
	listed := func(name string) bool { // else it is about to go
		return slices.ContainsFunc(s.settings(p.core.Text()).services, func(o service) bool { return s.set.full(o.name) == name })
	}
	calm := s.openUntil == 0 || s.now-s.openUntil > brief // else much is told at once
	if start && calm && listed(name) && listed(svc.Depend) && s.ran[svc.Depend] < s.now-long {
		s.fail("rule", "%s is started on node %d, and depends on %s, which is not", name, on, svc.Depend)
	}
	if !inPlace {
		s.host(on).checkManager(name)
	}
	for _, member := range st.Members {
		if member.ID == on && member.Drained && max(s.drained[on], s.drainOrdered[on]) < s.now-long && !inPlace {
			s.fail("rule", "%s is put on node %d, which is drained", name, on)
		}
	}
}

// emptied looks whether a node is empty whose drain was answered with success.
func (s *Sim) emptied(p *process, w *request) {
	h := s.host(w.target)
	requestedAgain := s.drained[w.target] != w.at
	if requestedAgain || s.exempt(ruleDrain, subject{}) {
		return
	}
	m := p.core.Manager()
	for i := range m.Conf().Services {
		name := m.Conf().Services[i].FullName()
		about := subject{host: h, manager: m, service: name, request: w}
		if s.violated(ruleDrainedState, about, m.MayRunOn(name).Has(h.ID)) {
			s.fail("rule", "node %d was drained with success, and may run %s", h.ID, name)
		}
		if s.violated(ruleDrainedHost, about, h.Runs[name] != nil) {
			s.fail("rule", "node %d was drained with success, and runs %s", h.ID, name)
		}
	}
}

// timed wants as much time to pass for a manager as really passes, whatever
// clocks show, while its view and its members are well.
func (s *Sim) timed() {
	p := s.inStep()
	stalled := slices.ContainsFunc(s.hosts, func(h *host) bool {
		return h.proc != nil && h.proc.stalledUntil > s.now-brief || h.slow > 1000
	})
	stalled = stalled || s.now-s.openUntil < brief && s.openUntil > 0 || s.awaitingVerdict
	stalled = stalled || p != nil && p.h.hangs > 0 && s.now-p.h.hangs < brief // its corosync delivers nothing
	if p == nil || p.manager == nil || stalled || p.manager != s.paced.manager || p.viewAt > s.paced.at {
		s.paced = pace{}
		if p != nil && p.manager != nil && !stalled && s.now-p.viewAt > brief {
			s.paced = pace{p.manager, s.now, p.manager.Passed()}
		}
		return
	}
	const (
		most  = 600_000   // what was lost in a stuck ring may be caught up on
		least = 2 * brief // each jump of a clock may cost a heartbeat
	)
	if passed, took := p.manager.Passed()-s.paced.passed, s.now-s.paced.at; passed > took+most || passed < took-least {
		s.fail("rule", "%d ms have passed for node %d in %d ms", passed, p.h.ID, took)
	}
}

// pace is a manager's time at some moment.
type pace struct {
	manager    *rgmanager.Manager
	at, passed int64
}

func domainOf(c *conf.Config, svc *conf.Service) *conf.FailoverDomain {
	for i := range c.Domains {
		if svc.Domain != "" && c.Domains[i].Name == svc.Domain {
			return &c.Domains[i]
		}
	}
	return nil
}

func lists(c *conf.Config, d *conf.FailoverDomain, id cluster.NodeID) bool {
	for _, m := range d.Members {
		if n := c.NodeByName(m.Node); n != nil && n.ID == id {
			return true
		}
	}
	return false
}

func lastOwner(st cluster.Status, service string) cluster.NodeID {
	for _, svc := range st.Services {
		if svc.Name == service {
			return svc.LastOwner
		}
	}
	return 0
}
