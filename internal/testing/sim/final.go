package sim

import (
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// final looks whether a cluster without faults is whole again: I4, I5, I8, I9
// and I10.
func (s *Sim) final(quietSince int64) {
	if s.awaitsLostState() {
		return
	}
	hash, ring, listed := "", cluster.RingID{}, s.listed()
	for _, h := range s.hosts {
		if slices.Contains(listed, h) {
			continue
		}
		for _, name := range h.Names() {
			if !s.exempt(i10Stray, subject{service: name}) && listed[0].proc.core.Conf().Service(name) != nil {
				s.fail("I10", "machine %s runs on node %d, which is not in cluster.conf any more", name, h.ID)
			}
		}
	}
	for _, h := range listed {
		p := h.proc
		absent := p == nil || !p.core.InStep() || !p.hasQuorum()
		if s.violated(i10Member, subject{}, absent) {
			s.fail("I10", "node %d takes no part: %+v", h.ID, p != nil)
		}
		if absent {
			return
		}
		own, err := p.core.Manager().Hash()
		switch {
		case err != nil:
			s.fail("I4", "%v", err)
		case hash != "" && (own != hash || p.ring != ring):
			s.fail("I4", "node %d has another picture than node %d", h.ID, listed[0].ID)
		case s.violated(i5OnDisk, subject{host: h}, h.disk.conf != p.core.Text()):
			s.fail("I5", "node %d has another cluster.conf than the one in force", h.ID)
		case h.disk.staged != "":
			s.fail("I5", "node %d keeps a cluster.conf that was refused", h.ID)
		}
		hash, ring = own, p.ring
		for _, id := range sorted(p.asked) {
			if w := p.asked[id]; !w.answered && !w.withdrawn {
				s.fail("I9", "node %d was never told the answer to %s %s", h.ID, w.verb, w.service)
			}
		}
	}
	s.checkUpdatesKept(listed[0].proc.core.Text())
	if n := len(s.fences); n > 0 && s.fences[n-1] > quietSince {
		s.fail("I8", "nodes are fenced in a cluster without faults")
	}
	s.checkServices(listed[0].proc.core.Manager())
	s.checkMoves(listed[0].proc.core.Manager())
	s.checkLeftovers(listed)
	for _, name := range listed[0].proc.core.Manager().Names() {
		s.checkRecordKept(listed[0].proc, name)
	}
}

// checkUpdatesKept checks that no acknowledged update is lost (I5). It forgets those that were lost
// under an exemption.
func (s *Sim) checkUpdatesKept(active string) {
	for _, version := range slices.Sorted(maps.Keys(s.pushed)) {
		lost := version > versionOf(active) || version == versionOf(active) && s.pushed[version] != active
		if s.violated(i5UpdateKept, subject{}, lost) {
			s.fail("I5", "an update to version %d was acknowledged, and is lost", version)
		}
		if lost {
			delete(s.pushed, version)
		}
	}
}

// checkServices looks whether every service is where it should be.
func (s *Sim) checkServices(m *rgmanager.Manager) {
	st := m.Status(1)
	if len(st.Fencing) > 0 {
		s.fail("I10", "node %d is still to be fenced: %s", st.Fencing[0].Node, st.Fencing[0].LastError)
		return
	}
	for i, svc := range st.Services {
		if about := (subject{manager: m, status: &st, shown: &st.Services[i], service: svc.Name}); !s.exempt(i10Service, about) {
			s.checkService(about)
		}
	}
}

// checkService checks the final activity, location and state of one service (I10).
func (s *Sim) checkService(about subject) {
	m, svc := about.manager, about.shown
	mustSettle := !s.exempt(i10Settled, about)
	if activity := m.Activity(svc.Name); mustSettle && activity != "" {
		s.fail("I10", "%s is still busy: %s", svc.Name, activity)
	}
	frozen := svc.Flags&cluster.Frozen != 0
	if frozen && !s.requests.mayHold(svc.Name, cluster.Freeze) && !s.awaitsItsNode(svc.Name) {
		s.fail("I10", "%s is frozen, and nobody has asked for that", svc.Name)
	}
	if frozen || !mustSettle {
		return
	}
	on := s.runsOn(svc.Name)
	if svc.State == cluster.Started {
		if s.violated(i10Location, about, !slices.Equal(on, cluster.NodeIDs{svc.Owner})) {
			s.fail("I10", "%s is shown on node %d and runs on %v", svc.Name, svc.Owner, on)
		}
		return
	}
	if s.violated(i10Location, about, len(on) > 0) {
		s.fail("I10", "%s is shown as %s and runs on %v", svc.Name, svc.State, on)
	}
	if s.shouldRun(about) {
		s.fail("I10", "%s is %s in a cluster without faults", svc.Name, svc.State)
	}
}

// shouldRun reports whether a service that is not started has neither a cause nor an exemption.
func (s *Sim) shouldRun(about subject) bool {
	c := about.manager.Conf().Service(about.service)
	switch about.shown.State {
	case cluster.Stopped:
		awaited := slices.ContainsFunc(about.status.Services, func(o cluster.Service) bool { return o.Name == c.Depend && o.State != cluster.Started })
		awaited = awaited || s.awaitsAbsentHost(s.inStep(), about.service)
		removed := c.Depend != "" && about.manager.Conf().Service(c.Depend) == nil
		return s.violated(i10Stopped, about, !awaited && !removed && s.anyNodeCouldRun(about.manager.Conf(), c))
	case cluster.Disabled:
		return c.Autostart && !s.mayBeDisabled(c)
	case cluster.Failed:
		return s.violated(i10Failed, about, !s.failedByRequest(about.service))
	}
	return true
}

// mayBeDisabled reports whether a request, the guest or the recovery policy can have disabled a service.
func (s *Sim) mayBeDisabled(c *conf.Service) bool {
	byGuest := c.Guest().StaysOff && s.guests.poweredOff[c.FullName()]
	return s.everRequested(c.FullName(), cluster.Disable) || byGuest || strings.Contains(c.Recovery, "disable")
}

// runsOn returns the nodes on which a service really runs.
func (s *Sim) runsOn(name string) (on cluster.NodeIDs) {
	for _, h := range s.hosts {
		if h.Runs[name] != nil {
			on = append(on, h.ID)
		}
	}
	return on
}

// fencing reports whether a node is still to be fenced: one that is gone may be
// missed as late as when the others have a quorum again.
func (s *Sim) fencing() bool {
	p := s.inStep()
	return p != nil && len(p.core.Manager().Status(p.h.ID).Fencing) > 0
}

// even reports whether all machines are the same.
func (s *Sim) even() bool {
	last := ""
	for _, h := range s.listed() {
		if h.proc == nil || h.proc.core.Manager() == nil {
			return false
		}
		hash, err := h.proc.core.Manager().Hash()
		if err != nil || last != "" && hash != last {
			return false
		}
		last = hash
	}
	return true
}

// listed returns the hosts that the cluster.conf in force lists.
func (s *Sim) listed() []*host {
	p := s.inStep()
	if p == nil {
		return slices.DeleteFunc(slices.Clone(s.hosts), func(h *host) bool { return h.gone })
	}
	var list []*host
	for _, n := range p.core.Conf().Nodes {
		if h := s.host(n.ID); !h.gone {
			list = append(list, h)
		}
	}
	return list
}

// overruled reports whether a host has a cluster.conf with a higher version than
// the one in force: that was lost with a disk.
func (s *Sim) overruled() bool {
	p := s.inStep()
	return p != nil && slices.ContainsFunc(s.hosts, func(h *host) bool { return versionOf(h.disk.conf) > p.core.Conf().Version })
}

// lostForGood reports whether too many nodes of some cluster.conf are gone for
// good: it can have no quorum any more.
func (s *Sim) lostForGood() bool {
	return slices.ContainsFunc(s.hosts, func(h *host) bool {
		c, left := s.settings(h.disk.conf).conf, cluster.NodeIDs{}
		for _, n := range c.Nodes {
			if !s.host(n.ID).gone {
				left = left.With(n.ID)
			}
		}
		if c.WitnessVotes() {
			return len(left) == 0
		}
		return len(left) < len(c.Nodes) && (c.VotesOf(left) < c.Quorum(left, c.Expected(nil)) || !c.QuorumCounts(left))
	})
}
