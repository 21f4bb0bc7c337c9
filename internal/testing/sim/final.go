package sim

import (
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// final looks whether a cluster without faults is whole again: I4, I5, I8, I9
// and I10.
func (s *Sim) final() {
	hash, ring, listed := "", cluster.RingID{}, s.listed()
	for _, h := range s.hosts {
		if slices.Contains(listed, h) {
			continue
		}
		for _, name := range h.Names() {
			if !s.tampered[name] && listed[0].proc.core.Conf().Service(name) != nil {
				s.fail("I10", "machine %s runs on node %d, which is not in cluster.conf any more", name, h.ID)
			}
		}
	}
	for _, h := range listed {
		p := h.proc
		if p == nil || !p.core.InStep() || !p.hasQuorum() {
			if s.wanted["wipe"] && s.overruled() || s.lostForGood() {
				return // with another list of nodes, that keeps h apart; or without a majority
			}
			s.fail("I10", "node %d takes no part: %+v", h.ID, p != nil)
			return
		}
		own, err := p.core.Manager().Hash()
		switch {
		case err != nil:
			s.fail("I4", "%v", err)
		case hash != "" && (own != hash || p.ring != ring):
			s.fail("I4", "node %d has another picture than node %d", h.ID, listed[0].ID)
		case h.disk.conf != p.core.Text() && versionOf(h.disk.conf) <= p.core.Conf().Version: // a higher one stays, and is reported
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
	inForce := listed[0].proc.core.Text() // of two nodes, the one that came first may not have had the update
	for version, text := range s.pushed {
		if at := versionOf(inForce); !s.wanted["wipe"] && !s.mayLoseChanges() && (version > at || version == at && text != inForce) {
			s.fail("I5", "an update to version %d was acknowledged, and is lost", version)
		}
	}
	if n := len(s.fences); n > 0 && s.fences[n-1] > s.now-settleTime {
		s.fail("I8", "nodes are fenced in a cluster without faults")
	}
	s.checkServices(listed[0].proc.core.Manager())
	s.checkLeftovers(listed)
}

// checkServices looks whether every service is where it should be.
func (s *Sim) checkServices(m *rgmanager.Manager) {
	st := m.Status(1)
	if len(st.Fencing) > 0 {
		if f := st.Fencing[0]; s.set.twoNode && s.host(f.Node).gone && strings.Contains(f.LastError, "fence_ack_manual") {
			return // the last of two nodes, which may have been fenced itself, waits for an administrator
		}
		s.fail("I10", "node %d is still to be fenced: %s", st.Fencing[0].Node, st.Fencing[0].LastError)
	}
	doubled := slices.ContainsFunc(st.Services, func(svc cluster.Service) bool { return len(svc.DuplicateOn) > 0 })
	for _, svc := range st.Services {
		c, name := m.Conf().Service(svc.Name), svc.Name
		var on cluster.NodeIDs
		for _, h := range s.hosts {
			if h.Runs[name] != nil {
				on = append(on, h.ID)
			}
		}
		troubled := s.tampered[name] || s.stuck[svc.Name]
		undefined := !slices.ContainsFunc(s.listed(), func(h *host) bool { return h.Defined[name] }) // its host was removed
		depends := slices.IndexFunc(st.Services, func(o cluster.Service) bool { return o.Name == c.Depend && o.State != cluster.Started })
		switch {
		case len(on) == 0 && s.recordLost(m, name): // refusing the start is correct
		case (svc.State == cluster.Stopped || svc.Retrying) && len(on) == 0 && undefined:
		case m.Activity(svc.Name) != "" && len(svc.DuplicateOn) == 0:
			s.fail("I10", "%s is still busy: %s", svc.Name, m.Activity(svc.Name))
		case svc.Flags&cluster.Frozen != 0 && !s.wanted["freeze "+svc.Name] && s.allBack():
			s.fail("I10", "%s is frozen, and nobody has asked for that", svc.Name)
		case svc.Flags&cluster.Frozen != 0 || len(svc.DuplicateOn) > 0:
		case svc.State == cluster.Started && !slices.Equal(on, cluster.NodeIDs{svc.Owner}) && !troubled:
			s.fail("I10", "%s is shown on node %d and runs on %v", svc.Name, svc.Owner, on)
		case svc.State == cluster.Started:
		case s.split && svc.State == cluster.Disabled && (s.wanted["disable "+svc.Name] || strings.Contains(c.Recovery, "disable")): // in one half; the other one started it
		case len(on) > 0 && !troubled:
			s.fail("I10", "%s is shown as %s and runs on %v", svc.Name, svc.State, on)
		case svc.State == cluster.Stopped && c.Domain != "" && (len(m.Conf().Nodes) < len(s.hosts) || len(s.listed()) < len(s.hosts)): // no node of its domain is left
		case svc.State == cluster.Stopped && (depends >= 0 || c.Depend != "" && m.Conf().Service(c.Depend) == nil || s.set.exclusive() || doubled): // with a double a node cannot leave, nor come back
		case svc.State == cluster.Disabled && (s.wanted["disable "+svc.Name] || !c.Autostart || strings.Contains(c.Recovery, "disable")):
		case svc.State == cluster.Failed && (troubled || s.wanted["relocate "+svc.Name]):
		default:
			s.fail("I10", "%s is %s in a cluster without faults", svc.Name, svc.State)
		}
	}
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
		return len(left) < len(c.Nodes) && (c.VotesOf(left) < c.Quorum(left, c.Expected(nil)) || !c.QuorumCounts(left))
	})
}

// allBack reports whether no host is gone for good, or not listed any more.
func (s *Sim) allBack() bool {
	return len(s.listed()) == len(s.hosts) && !slices.ContainsFunc(s.hosts, func(h *host) bool { return h.gone })
}
