package sim

import (
	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// asks are what the cluster has asked for about one life of a machine.
type asks struct {
	queried  map[rgmanager.Op]int64 // when its host was told to look for it
	answered int64                  // when it last was, and the cluster has heard the answer
	stop     int64                  // when its host was last told to stop it
}

func (c *checks) askedFor(r *simhost.Run) *asks {
	a := c.asks[r]
	if a == nil {
		a = &asks{queried: map[rgmanager.Op]int64{}}
		c.asks[r] = a
	}
	return a
}

// limited looks at I12: whether a node has more to do at a time than cluster.conf
// lets it have. What was decided in an earlier ring may concern no member any
// more. A stop that cleans up after a start has the place of that.
func (s *Sim) limited(p *process) {
	if s.exempt(i12Limits, subject{}) {
		return
	}
	type load struct{ starts, stops, halfMigrations int }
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
				halves := 2
				vm := p.core.Manager().Services[a.Service]
				if small := vm != nil && vm.Demand.Memory > 0 && vm.Demand.Memory <= 1024; small && !limits.MigrationsSet {
					halves = 1 // see max_migrations in cluster.conf(5)
				}
				l.halfMigrations += halves
				to := loads[a.To]
				to.halfMigrations += halves
				loads[a.To] = to
			}
			loads[h.ID] = l
		}
	}
	for id, l := range loads {
		if l.starts > limits.Starts || l.stops > limits.Stops+limits.Starts || l.halfMigrations/2 > limits.Migrations {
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
	holds := func(acknowledged map[string]mark) bool {
		m, ok := acknowledged[service]
		return ok && p.core.Applied() > m.applied
	}
	setting := ""
	switch {
	case holds(s.frozen):
		setting = "frozen"
	case holds(s.disabled) && what != "stop":
		setting = "disabled"
	}
	if s.violated(i11Operation, subject{process: p, service: service, operation: what}, setting != "") {
		s.fail("I11", "node %d is to %s %s, which is %s", p.h.ID, what, service, setting)
	}
}

// taskPerformed checks the result of an operation.
func (s *Sim) taskPerformed(o *op, end rgmanager.Event) {
	d, _ := end.(rgmanager.Done)
	f, _ := end.(rgmanager.Found)
	switch a := o.task.Action.(type) {
	case rgmanager.Start:
		s.failing[a.Service] = d.Error != ""
	case rgmanager.Migrate:
		if d.Error == "" {
			s.checkHold(o.p, a)
		}
	case rgmanager.Stop:
		if d.Error != "" && !d.Unstarted {
			s.disturbService(failedStop, a.Service)
		}
	case rgmanager.Find:
		for i, q := range a.Services {
			s.failing[q.Service] = s.failing[q.Service] || len(f.Services[i].DeviceUses) > 0
			if f.Services[i].Error != "" {
				s.disturbService(failedStop, q.Service)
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
			s.askedFor(m).queried[q.Op] = o.at
		}
	}
}

// servicesFound notes the ordered answer of a node that has looked for services.
func (s *Sim) servicesFound(f rgmanager.Found) {
	for _, seen := range f.Services {
		for _, m := range s.host(f.Node).Runs {
			if at, ok := s.askedFor(m).queried[seen.Op]; ok {
				s.askedFor(m).answered = at
			}
		}
	}
}
