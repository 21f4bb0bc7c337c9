package sim

import (
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// asks are what the cluster has asked for about one life of a machine.
type asks struct {
	looks map[rgmanager.Op]int64 // when its host was told to look for it
	heard int64                  // when it last was, and the cluster has heard the answer
	stop  int64                  // when its host was last told to stop it
}

func (c *checks) askedFor(r *simhost.Run) *asks {
	a := c.asks[r]
	if a == nil {
		a = &asks{looks: map[rgmanager.Op]int64{}}
		c.asks[r] = a
	}
	return a
}

// vmStarted checks I1 and I2 before a VM begins to run on a host, by what
// is, not by what a node believes. What an administrator started is held
// against the cluster only when it has asked there since: nothing helps against
// an administrator that starts a VM at the same time.
func (s *Sim) vmStarted(h *host, name string, admin bool) {
	if !admin && slices.Contains(s.set.fencing, "fabric") && !h.registered && !h.deceived && !h.cut {
		s.fail("unfence", "machine %s begins on node %d, which is not registered with its storage", name, h.ID)
	}
	before := func(o *op) bool { // ordered when the host did not know of its fencing
		a, ok := o.task.Action.(rgmanager.Start)
		return ok && a.Service == name && o.began < h.cutAt
	}
	uncancelled := func(source *host) bool { // a stalled cmand cannot cancel its migration
		return source.proc != nil && source.proc.stalledUntil > s.now && slices.ContainsFunc(source.proc.tasks, func(o *op) bool {
			a, ok := o.task.Action.(rgmanager.Migrate)
			return ok && a.Service == name && o.began < h.cutAt
		})
	}
	if by := h.cutBy; !admin && !slices.ContainsFunc(s.hosts, uncancelled) && !s.split && h.cut && !h.deceived && by != nil && !by.dead && h.proc != nil && h.proc.ring == by.ring && by.hasQuorum() && s.formedAt < h.cutAt && !slices.ContainsFunc(h.proc.tasks, before) {
		s.fail("unfence", "machine %s begins on node %d, which node %d has cut off from its storage", name, h.ID, by.h.ID)
	}
	for _, o := range s.hosts {
		switch m := o.Runs[name]; {
		case m == nil, h.cut, o.cut && (s.split || o.hung || o.stuckUntil > s.now-60_000): // one of them cannot write
		case o.lied != nil && o.apart, h.lied != nil && h.apart:
			s.trace(o.ID, "runs %s for a second time: nothing could show the lie", vmOf(name))
			s.tampered[name], s.lies[name] = true, s.now
		case admin || m.ByHand && (s.askedFor(m).heard < m.Since || s.split):
			s.tampered[name] = true
		default:
			s.fail("I1", "machine %s begins on node %d while it runs on node %d", name, h.ID, o.ID)
		}
	}
}

// limited looks at I12: whether a node has more to do at a time than cluster.conf
// lets it have. What was decided in an earlier ring may concern no member any
// more. A stop that cleans up after a start has the place of that.
func (s *Sim) limited(p *process) {
	if s.split {
		return
	}
	type load struct{ starts, stops, migrations int }
	loads, limits := map[cluster.NodeID]load{}, p.core.Conf().Limits
	for _, h := range s.hosts {
		if h.proc == nil || h.proc.ring != p.ring {
			continue
		}
		for _, o := range h.proc.tasks {
			if o.ring != p.ring {
				continue
			}
			l := loads[h.ID]
			switch a := o.task.Action.(type) {
			case rgmanager.Start:
				l.starts++
			case rgmanager.Stop:
				if !a.Hard {
					l.stops++
				}
			case rgmanager.Migrate:
				l.migrations++
				to := loads[a.To]
				to.migrations++
				loads[a.To] = to
			}
			loads[h.ID] = l
		}
	}
	for id, l := range loads {
		if l.starts > limits.Starts || l.stops > limits.Stops+limits.Starts || l.migrations > limits.Migrations {
			s.fail("I12", "node %d has too much to do at a time: %+v", id, l)
		}
	}
}

// taskBegun checks I3, I11 and I12 when a node begins an operation.
func (s *Sim) taskBegun(p *process, service, what string) {
	s.limited(p)
	if what != "stop" && !p.quorate {
		s.fail("I3", "node %d is to %s %s without quorum", p.h.ID, what, service)
	}
	if s.split {
		return
	}
	if f, ok := s.frozen[service]; ok && p.core.Applied() > f.applied && !(what == "stop" && p.core.Manager().Stopping) {
		s.fail("I11", "node %d is to %s %s, which is frozen", p.h.ID, what, service)
	}
	if d, ok := s.disabled[service]; ok && what != "stop" && p.core.Applied() > d.applied {
		s.fail("I11", "node %d is to %s %s, which is disabled", p.h.ID, what, service)
	}
}

// taskPerformed checks the result of an operation.
func (s *Sim) taskPerformed(o *op, end rgmanager.Event) {
	d, _ := end.(rgmanager.Done)
	f, _ := end.(rgmanager.Found)
	switch a := o.task.Action.(type) {
	case rgmanager.Start:
		s.failing[a.Service] = d.Error != ""
	case rgmanager.Stop:
		if d.Error != "" && !d.Unstarted {
			s.stuck[a.Service] = true
		}
	case rgmanager.Find:
		for i, q := range a.Services {
			if f.Services[i].Error != "" {
				s.stuck[q.Service] = true
			}
		}
	}
}

// taskEnded notes the end of an operation when it reaches the core.
func (s *Sim) taskEnded(o *op, end rgmanager.Event) {
	if a, ok := o.task.Action.(rgmanager.Stop); ok {
		if d, ok := end.(rgmanager.Done); ok && d.Error != "" && !d.Unstarted {
			s.stopFailed(o.p, a)
		}
	}
	f, ok := end.(rgmanager.Found)
	if !ok {
		return
	}
	for i, q := range o.task.Action.(rgmanager.Find).Services {
		if m := o.p.h.Runs[q.Service]; m != nil && f.Services[i].Error == "" {
			s.askedFor(m).looks[q.Op] = o.at
		}
	}
}

// servicesFound notes the ordered answer of a node that has looked for services.
func (s *Sim) servicesFound(f rgmanager.Found) {
	for _, seen := range f.Services {
		for _, m := range s.host(f.Node).Runs {
			if at, ok := s.askedFor(m).looks[seen.Op]; ok {
				s.askedFor(m).heard = at
			}
		}
	}
}
