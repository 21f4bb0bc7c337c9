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
	paced   pace
	bereft  map[string]int64 // services that run without what they depend on: since when
	idle    map[string]int64 // services that could run and do not: since when
	down    map[string]int64 // likewise after the last fault, and paused VMs
	failing map[string]bool  // services whose last start failed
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
		idle: map[string]int64{}, down: map[string]int64{}, failing: map[string]bool{}}
}

// saw takes in how a service stands.
func (r *rules) saw(name string, rec rgmanager.Record, now int64) {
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
// and after which everything was locked.
func (s *Sim) lockedUp(p *process, effects []local.Effect) {
	m := p.core.Manager()
	locked := m != nil && m.Locked
	if event := func(e local.Effect) bool { _, ok := e.(local.Applied); return ok }; locked && p.locked && slices.ContainsFunc(effects, event) {
		for _, e := range effects {
			if t, ok := e.(*local.Task); ok {
				if a, ok := t.Action.(rgmanager.Start); ok {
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
	if svc == nil || s.split || s.tampered[name] {
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	inPlace := start && (lastOwner(st, name) == on || s.home[name] == on) // the latter after a relocation that failed
	if d := domainOf(c, svc); d != nil && d.Restricted && !lists(c, d, on) && !inPlace && !s.wanted["restart "+name] {
		s.fail("rule", "%s is put on node %d, which its domain does not have", name, on)
	}
	if s.wanted["enable "+name] || s.wanted["relocate "+name] || s.wanted["restart "+name] {
		return
	}
	for i := range c.Services {
		o := &c.Services[i]
		rec, _ := m.Record(o.FullName())
		at := s.stands[o.FullName()]
		there := rec.Started && rec.Owner == on && at.on == on && at.since < s.now-brief
		if o != svc && there && !inPlace && (svc.Exclusive > 0 || o.Exclusive > 0) && !s.tampered[o.FullName()] {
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
	for _, member := range st.Members {
		if member.ID == on && member.Drained && s.drained[on] < s.now-long && !inPlace {
			s.fail("rule", "%s is put on node %d, which is drained", name, on)
		}
	}
}

// emptied looks whether a node is empty whose drain was answered with success.
func (s *Sim) emptied(p *process, w *request) {
	h := s.host(w.target)
	if s.split || s.drained[w.target] != w.at { // drained or undrained once more
		return
	}
	m := p.core.Manager()
	for i := range m.Conf().Services {
		c := &m.Conf().Services[i]
		addedSince := m.Services[c.FullName()].State == cluster.Uninitialized // while the reply waited for the disks
		foundSince := s.tampered[c.FullName()] && h.Runs[c.FullName()] != nil && m.Activity(c.FullName()) != "" && s.now-w.at < brief
		if m.MayRunOn(c.FullName()).Has(h.ID) && !addedSince && !foundSince {
			s.fail("rule", "node %d was drained with success, and may run %s", h.ID, c.FullName())
		}
		if h.Runs[c.FullName()] != nil && !s.tampered[c.FullName()] && !s.stuck[c.FullName()] {
			s.fail("rule", "node %d was drained with success, and runs %s", h.ID, c.FullName())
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
	stalled = stalled || s.now-s.openUntil < brief && s.openUntil > 0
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

// outlived looks whether services outlive what they depend on by more than a
// stop: by what the cluster shows, and by what runs.
func (s *Sim) outlived() {
	p := s.inStep()
	if p == nil || p.core.Manager().Maintenance.Active() || s.split || s.now-p.viewAt < long || s.openUntil > s.now {
		clear(s.bereft)
		return
	}
	m := p.core.Manager()
	shown := map[string]cluster.Service{}
	for _, svc := range m.Status(p.h.ID).Services {
		shown[svc.Name] = svc
	}
	runs := func(name string) bool {
		return slices.ContainsFunc(s.hosts, func(h *host) bool { return h.Runs[name] != nil })
	}
	for i := range m.Conf().Services {
		c := &m.Conf().Services[i]
		name, svc, other := c.FullName(), shown[c.FullName()], shown[c.Depend]
		o := m.Conf().Service(c.Depend)
		troubled := o == nil || (svc.Flags|other.Flags)&cluster.Frozen != 0 || len(svc.DuplicateOn) > 0 || len(other.DuplicateOn) > 0 || s.tampered[c.FullName()] || s.stuck[name] ||
			s.tampered[o.FullName()] || s.stuck[o.FullName()] || slices.ContainsFunc(s.hosts, func(h *host) bool { return s.now-h.MutedUntil < long })
		without := svc.State == cluster.Started && m.Activity(name) == "" && (other.State == cluster.Stopped || other.State == cluster.Disabled || other.State == cluster.Recoverable)
		hangs := func(p cluster.Problem) bool { return p.Severity == cluster.Hung && p.Affects(name) }
		unstoppable := svc.Owner != 0 && slices.ContainsFunc(m.Health(svc.Owner).Problems, hangs) // I16
		switch {
		case troubled || unstoppable || !without && (!runs(c.FullName()) || runs(o.FullName())):
			delete(s.bereft, name)
		case s.bereft[name] == 0:
			s.bereft[name] = s.now
		case without && s.now-s.bereft[name] > brief, s.now-s.bereft[name] > 100_000+s.planned.slowness():
			s.fail("rule", "%s (%s) outlives %s (%s), which it depends on, by %d ms", name, svc.State, c.Depend, other.State, s.now-s.bereft[name])
		}
	}
}

// rested looks whether services are left stopped that could run: everything is well,
// their last start did not fail, and nobody wanted them to stop.
func (s *Sim) rested() {
	p := s.inStep()
	if p == nil || p.core.Manager().Maintenance.Active() || p.core.Manager().Stopping || s.split || s.set.exclusive() || s.openUntil > s.now || p.stalledUntil > s.now-brief {
		clear(s.idle)
		return
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	var unfenced cluster.NodeIDs
	for _, f := range st.Fencing {
		unfenced = unfenced.With(f.Node)
	}
	if s.set.device != "" && m.Conf().CouldFormQuorum(unfenced) { // they might have the device's vote too
		clear(s.idle)
		return
	}
	fit := 0 // one alone does not start what has failed there
	for _, n := range st.Members {
		if n.Manager && !n.Drained && n.Problem == "" && s.host(n.ID).MutedUntil < s.now {
			fit++
		}
	}
	for _, svc := range st.Services {
		c := m.Conf().Service(svc.Name)
		if fit > 1 && !s.wanted["lock "] && !s.wanted["freeze "+svc.Name] && !s.wanted["unfreeze "+svc.Name] && svc.State == cluster.Stopped && svc.Flags == 0 && c.Domain == "" && c.Depend == "" && m.Activity(svc.Name) == "" &&
			!s.delayed(m, svc.Name) && len(m.MayRunOn(svc.Name)) == 0 && !s.wanted["stop "+svc.Name] && !s.failing[svc.Name] && !s.tampered[svc.Name] && !s.stuck[svc.Name] {
			if s.idle[svc.Name] == 0 {
				s.idle[svc.Name] = s.now
			}
			if s.now-s.idle[svc.Name] > brief {
				s.fail("rule", "%s has been stopped for %d ms, and could run", svc.Name, s.now-s.idle[svc.Name])
			}
		} else {
			delete(s.idle, svc.Name)
		}
	}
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
