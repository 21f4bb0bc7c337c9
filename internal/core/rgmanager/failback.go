package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// failback offers a node that has become available to all services. As in RHCS, a failback follows only from such
// an event, and not from the state.
func (m *Manager) failback(id cluster.NodeID) {
	m.placeEach(m.ranked, func(s *service) { m.offerNode(s, id) })
}

// offerNode is Manager.failback for one service. A service that has a job considers the offer when the job ends.
func (m *Manager) offerNode(s *service, id cluster.NodeID) {
	if s.Job != nil {
		s.Job.deferOffer(id)
	} else {
		m.promptOffers(s, cluster.NodeIDs{id})
	}
}

// deferOffer keeps the offer of a node until the job ends, unless the job already returns the service to that node.
// j may be nil.
func (j *job) deferOffer(id cluster.NodeID) {
	if j != nil && j.Drain != id {
		j.Joined = j.Joined.With(id)
	}
}

// failbackMove returns the job that moves a service to a node with a better placement score, or nil. An owner that
// has not reported its services yet, or whose shared storage is not ready, is scored as if it were available.
func (m *Manager) failbackMove(s *service, id cluster.NodeID) *job {
	if id == 0 || s.Owner == id || m.pinned(s, forFailback) != unpinned {
		return nil
	}
	if m.onProbation(id) || !m.mayTry(s, id) || m.comparePeers(s, id, s.Owner) > 0 {
		return nil
	}
	online := m.eligible()
	if owner := m.node(s.Owner); s.Owner != 0 && (!owner.hasReported() || owner.storageBlocks()) {
		online = online.With(s.Owner)
	}
	if v := m.fit(s, id, online); !v.Allowed() || v.Score <= m.fit(s, s.Owner, online).Score {
		return nil
	}
	if m.staysOnCPU(s, id) {
		return nil
	}
	if s.Busy != "" {
		s.Offers = s.Offers.With(id)
		return nil
	}
	text, kind := "Relocating", s.moveKind()
	if kind == migrate {
		text = "Migrating"
	}
	m.note(s.Owner, "notice", "%s %s to better node %s", text, s.name, m.nodeName(id))
	return &job{Kind: kind, Origin: s.Owner, Target: id, Why: m.why(s, id, online)}
}

// With failback_delay, a node that has failed is on probation until it has worked for the duration of that
// delay. During probation it accepts services, but no service fails back to it.

var whyReturnsAfterDelay = reason.Define("returns-after-delay", "will move back when failback_delay has passed")

// noteNodeFailed records that a node was lost, or that its storage or uplink has failed.
func (m *Manager) noteNodeFailed(id cluster.NodeID) {
	m.node(id).Failed = m.conf.FailbackDelay > 0
	m.noteEmptied(m.node(id))
}

// beginProbation starts the failback_delay timer for a failed node that is working again.
func (m *Manager) beginProbation(id cluster.NodeID) {
	if n := m.node(id); n.Failed && n.State == ready {
		m.stopTimer(failbackTimer, id)
		m.startTimer(m.conf.FailbackDelay, failbackTimer, id)
	}
}

// onProbation reports whether failback_delay still prevents failback to a node. It returns false during an
// undrain, because an administrator has then asked for the services to return.
func (m *Manager) onProbation(id cluster.NodeID) bool {
	n := m.node(id)
	return n.Failed && m.conf.FailbackDelay > 0 && n.Drain == nil
}

func (m *Manager) endProbation(id cluster.NodeID) {
	m.node(id).Failed = false
	m.failback(id)
}
