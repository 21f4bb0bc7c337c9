package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
)

// With two_node or a quorum device, two quorums need not share a node. The rules in this file keep
// a quorum from forming on older state (docs/dev/architecture.md, "Which state is newest").

// staleCheck is the progress of a ring that must show that its state is current.
type staleCheck struct {
	Awaited    cluster.NodeIDs `json:",omitempty"` // absent nodes that may have newer state
	DiskRead   bool            `json:",omitempty"`
	DiskEpoch  uint64          `json:",omitempty"`
	DiskMissed uint64          `json:",omitempty"`
	Overridden bool            `json:",omitempty"` // by cman_tool expected
}

// DiskEpoch reports the stamp on the quorum disk. Without quorum, a View must follow it.
type DiskEpoch struct {
	Ring   cluster.RingID // in which it was read
	Epoch  uint64
	Missed uint64 `json:",omitempty"`
}

func (DiskEpoch) kind() string     { return "disk epoch" }
func (e DiskEpoch) String() string { return fmt.Sprintf("epoch %d on the quorum disk", e.Epoch) }

// AwaitsDiskEpoch reports whether a quorum can form only after a DiskEpoch, or has yet to
// find its own stamp on the disk.
func (m *Manager) AwaitsDiskEpoch() bool { return m.awaitsProof() || m.stampPending() }

func (m *Manager) awaitsProof() bool {
	return len(m.Stale.Awaited) > 0 && m.conf.QuorumDisk != nil && !m.Stale.DiskRead
}

func (m *Manager) stampPending() bool { return m.StampsDisk() && m.DiskStamped < m.Stamp().Needed() }

// StampDurable reports whether the absent nodes would learn that they have missed the changes so far.
// No change is acknowledged before that.
func (m *Manager) StampDurable() bool {
	unnoticed := m.stampPending() || m.leftBeforeJoinStored()
	return !unnoticed || !m.conf.CouldFormQuorum(m.absent())
}

// Outdated reports whether the members wait for newer state, and so have no use for the device's vote.
func (m *Manager) Outdated() bool { return len(m.Stale.Awaited) > 0 && !m.awaitsProof() }

func (m *Manager) diskEpoch(ev DiskEpoch) {
	switch {
	case !m.AwaitsDiskEpoch() || ev.Ring != m.Ring:
	case !m.Quorate:
		m.Stale.DiskRead, m.Stale.DiskEpoch, m.Stale.DiskMissed = true, ev.Epoch, ev.Missed
	case ev.Epoch > m.Latest(): // from an earlier cluster, or from before the nodes were restored
		m.Promised, m.Missed = ev.Epoch+1, ev.Epoch+1
	case ev.Epoch == 0: // the disk is not in use
		m.DiskStamped = m.Stamp().Needed()
	default:
		m.DiskStamped = cluster.Stamp{Epoch: ev.Epoch, Missed: ev.Missed}.Needed()
	}
}

// resetStaleCheck drops the evidence that a new view outdates.
func (m *Manager) resetStaleCheck(ev View) {
	returned := slices.ContainsFunc(ev.Members, func(member Member) bool { return m.Stale.Awaited.Has(member.Node) })
	gaveUpVote := m.conf.Arbiter != nil && m.Outdated() && !ev.Quorate
	switch {
	case ev.Ring != m.Ring:
		m.Stale = staleCheck{}
	case gaveUpVote && !returned && !m.Stale.Overridden:
		return
	case !ev.Quorate:
		m.Stale = staleCheck{Overridden: m.Stale.Overridden}
	}
	m.Stale.Awaited = nil
}

func (m *Manager) absent() cluster.NodeIDs {
	return m.nodesWhere(func(n *node) bool { return !n.takesPart() })
}

// possibleRivals returns the unfenced nodes that would have a quorum too if a faulty device
// voted for both sides. They could be starting any service.
func (m *Manager) possibleRivals() cluster.NodeIDs {
	if m.conf.Device().Votes == 0 {
		return nil
	}
	if lost := m.nodesWhere(func(n *node) bool { return n.victim() && !n.Online }); m.conf.CouldFormQuorum(lost) {
		return lost
	}
	return nil
}

// mayBeStale reports whether the members must wait for absent nodes instead of forming a quorum.
// latest is the highest epoch that a member has stored.
func (m *Manager) mayBeStale(latest uint64) bool {
	absent := m.absent()
	couldRunAlone := m.conf.CouldFormQuorum(absent) || m.Roster.shrinks() && slices.ContainsFunc(absent, m.Roster.Has)
	if !m.conf.DisjointQuorums() || !couldRunAlone {
		return false
	}
	if m.keepsRoster() && m.provenCurrent(absent, latest) {
		return false
	}
	if !m.keepsRoster() || m.Stale.Overridden {
		m.warnStale(fmt.Sprintf("continuing with config_version %d without %s; any changes to cluster.conf, service settings and VMs that are stored only there are not applied",
			m.conf.Version, m.names(absent)))
		return false
	}
	if m.Stale.Awaited = absent; !m.awaitsProof() {
		m.warnStale("waiting: " + m.staleProblem())
	}
	return true
}

// provenCurrent reports whether the members cannot have missed a change.
func (m *Manager) provenCurrent(absent cluster.NodeIDs, latest uint64) bool {
	// In an unchanged ring, only a node of that ring can have continued without the members.
	sameRing := m.QuorateIn == m.Ring && !slices.ContainsFunc(absent, m.online().Has)
	hasState := func(id cluster.NodeID) bool { return m.Roster.Complete(id) || sameRing && m.Roster.Lags(id) } // its VMs still run
	wereInLast := slices.ContainsFunc(m.nodesWhere((*node).takesPart), hasState) && latest <= m.Latest()
	switch {
	case m.Stale.DiskRead:
		return m.Stale.DiskEpoch == 0 || wereInLast && !m.missedByDisk()
	case m.conf.QuorumDisk != nil && m.ExpectedByHand == 0:
		return false
	}
	return wereInLast && (sameRing || !slices.ContainsFunc(absent, m.Roster.Has))
}

func (m *Manager) missedByDisk() bool {
	return cluster.Stamp{Epoch: m.Stale.DiskEpoch, Missed: m.Stale.DiskMissed}.Needed() > m.Latest()
}

func (m *Manager) warnStale(text string) {
	m.note(0, "warning", "Quorum: %s", text)
	m.record(cluster.Entry{What: "quorum", Result: cluster.Warning, Reason: text})
}

// staleProblem says why the members wait, and what to do. It is empty if they do not wait.
func (m *Manager) staleProblem() string {
	if len(m.Stale.Awaited) == 0 {
		return ""
	}
	evidence := "may have run the cluster more recently"
	if m.missedByDisk() {
		evidence = "ran the cluster more recently, according to the quorum disk"
	}
	return fmt.Sprintf("%s %s; start cmand there, or run 'cman_tool expected -e 1' to continue without the changes made there", m.names(m.Stale.Awaited), evidence)
}
