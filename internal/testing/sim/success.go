package sim

import (
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// checkRan checks Success of a request that starts or moves a service (I9): the service has really
// run on the node that the reply names. A restart needs a new copy, and a migration its target.
func (s *Sim) checkRan(w *request, r rgmanager.Reply) {
	run, known := s.requests.runs[location{w.service, r.Owner}]
	ran := known && (run.last >= w.orderedAt || s.host(r.Owner).Runs[w.service] != nil)
	// A request that needs no operation can succeed before a status check has found a crash.
	ranLast := known && s.requests.lastRun[w.service] == r.Owner
	switch w.verb {
	case cluster.Restart:
		ran = known && run.first >= w.orderedAt
	case cluster.Migrate:
		ran = (ran || ranLast) && r.Owner == w.target
	case cluster.Enable, cluster.Convalesce:
		ran = ran || ranLast
	}
	if s.violated(i9Ran, subject{service: w.service}, !ran) {
		s.fail("I9", "%s %s is answered with Success on node %d, but has not happened there", w.verb, w.service, r.Owner)
	}
}

// checkSetting checks Success of a request that changes a setting (I9): the status shows the
// change, unless the opposite request was ordered after it.
func (s *Sim) checkSetting(p *process, w *request) {
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	shown := true
	switch w.verb {
	case cluster.Lock, cluster.Unlock:
		shown = m.Locked == (w.verb == cluster.Lock)
	case cluster.Unfreeze:
		svc := shownService(&st, w.service)
		shown = svc == nil || svc.Flags&cluster.Frozen == 0
	case cluster.Undrain:
		pending := st.Reboot.Pending()
		drainedAgain := len(pending) > 0 && pending[0].ID == w.target && !w.drainedAtOrder
		shown = !m.Intent().Drained.Has(w.target) || drainedAgain
	case cluster.MaintenanceOff:
		shown = !m.Maintenance.On
	}
	if !shown && !s.requests.overtaken(w) {
		s.fail("I9", "%s %s is answered with Success, but has had no effect", w.verb, w.service)
	}
}
