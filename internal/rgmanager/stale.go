package rgmanager

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/cluster"
)

// With two_node or a quorum device, two quorums need not share a node. The rules in this file keep
// a quorum from forming on older state (docs/dev/architecture.md, "Quorums without a common node").

// Roster is a set of nodes: their IDs, separated by spaces. Unlike a slice, it is comparable.
// The ID of a node that has the cluster's VM records is followed by syncedMark.
type Roster string

const syncedMark = "*"

// Has reports whether a node is in the set.
func (r Roster) Has(id cluster.NodeID) bool {
	return r.synced(id) || slices.Contains(strings.Fields(string(r)), id.String())
}

func (r Roster) synced(id cluster.NodeID) bool {
	return slices.Contains(strings.Fields(string(r)), id.String()+syncedMark)
}

// staleCheck is the progress of a ring that must show that its state is current.
type staleCheck struct {
	Awaited    cluster.NodeIDs `json:",omitempty"` // absent nodes that may have newer state
	DiskRead   bool            `json:",omitempty"`
	DiskEpoch  uint64          `json:",omitempty"`
	Overridden bool            `json:",omitempty"` // by cman_tool expected
}

// DiskEpoch reports the highest epoch on the quorum disk. A View must follow it.
type DiskEpoch struct {
	Ring  cluster.RingID // in which it was read
	Epoch uint64
}

func (DiskEpoch) kind() string     { return "disk epoch" }
func (e DiskEpoch) String() string { return fmt.Sprintf("epoch %d on the quorum disk", e.Epoch) }

// AwaitsDiskEpoch reports whether a quorum can form only after a DiskEpoch.
func (m *Manager) AwaitsDiskEpoch() bool {
	return len(m.Stale.Awaited) > 0 && m.conf.QuorumDisk != nil && !m.Stale.DiskRead
}

// Outdated reports whether the quorum disk has shown that the members must wait for newer state.
func (m *Manager) Outdated() bool { return len(m.Stale.Awaited) > 0 && m.Stale.DiskRead }

func (m *Manager) diskEpoch(ev DiskEpoch) {
	if m.AwaitsDiskEpoch() && ev.Ring == m.Ring {
		m.Stale.DiskRead, m.Stale.DiskEpoch = true, ev.Epoch
	}
}

// resetStaleCheck drops the evidence that a new view outdates.
func (m *Manager) resetStaleCheck(ev View) {
	switch {
	case ev.Ring != m.Ring:
		m.Stale = staleCheck{}
	case !ev.Quorate:
		m.Stale = staleCheck{Overridden: m.Stale.Overridden}
	}
	m.Stale.Awaited = nil
}

func (m *Manager) keepsRoster() bool { return m.conf.WaitsIfStale() }

// updateRoster begins a new epoch when the roster changes. A lost node stays on the roster until
// it is known to be down, because it may have had quorum too.
func (m *Manager) updateRoster() {
	if !m.Quorate {
		return
	}
	var ids []string
	for _, id := range m.nodeIDs() {
		n := m.node(id)
		switch listed := m.keepsRoster() && (n.takesPart() || !n.down() && m.Roster.Has(id)); {
		case !listed:
		case m.staysSynced(id) || m.hasAllRecords(id):
			ids = append(ids, id.String()+syncedMark)
		default:
			ids = append(ids, id.String())
		}
	}
	if next := Roster(strings.Join(ids, " ")); next != m.Roster {
		m.Roster, m.Promised = next, m.Latest()+1
	}
	if m.has(featureRecordOrder) && m.keepsRoster() {
		m.QuorateIn = m.Ring
	}
}

// staysSynced relies on the rule that no record is acknowledged while an online node lacks it.
func (m *Manager) staysSynced(id cluster.NodeID) bool {
	return m.Roster.synced(id) && m.node(id).Online
}

// hasAllRecords reports whether a member has received the VM records of the other nodes.
func (m *Manager) hasAllRecords(id cluster.NodeID) bool {
	unreported := func(other cluster.NodeID) bool {
		return m.AwaitsInventory(other) || m.staysSynced(other) && !m.node(other).takesPart()
	}
	obtainable := func(r RecordData) bool {
		return len(m.VMRecords[r.Service].Stored) > 0 || m.VMRecords[r.Service].Renumbered
	}
	return m.node(id).takesPart() && !slices.ContainsFunc(m.nodeIDs(), unreported) && !slices.ContainsFunc(m.RecordsMissingOn(id), obtainable)
}

// lostSyncedNodes reports whether only nodes remain that joined too recently to have the VM records.
func (m *Manager) lostSyncedNodes() bool {
	return slices.ContainsFunc(m.nodeIDs(), m.Roster.synced) && !slices.ContainsFunc(m.nodeIDs(), m.staysSynced)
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
	absent := m.nodesWhere(func(n *node) bool { return !n.takesPart() })
	if !m.conf.DisjointQuorums() || !m.conf.CouldFormQuorum(absent) {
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
	if m.Stale.Awaited = absent; !m.AwaitsDiskEpoch() {
		m.warnStale("waiting: " + m.staleProblem())
	}
	return true
}

// provenCurrent reports whether no quorum can have followed the members' last one.
func (m *Manager) provenCurrent(absent cluster.NodeIDs, latest uint64) bool {
	wereInLast := slices.ContainsFunc(m.nodesWhere((*node).takesPart), m.Roster.synced) && latest <= m.Latest()
	switch {
	case m.Stale.DiskRead:
		return m.Stale.DiskEpoch == 0 || wereInLast && m.Stale.DiskEpoch <= m.Latest()
	case m.conf.QuorumDisk != nil && m.ExpectedByHand == 0:
		return false
	}
	// In an unchanged ring, only a node of that ring can have continued without the members.
	sameRing := m.has(featureRecordOrder) && m.QuorateIn == m.Ring && !slices.ContainsFunc(absent, m.online().Has)
	return wereInLast && (sameRing || !slices.ContainsFunc(absent, m.Roster.Has))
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
	if m.Stale.DiskEpoch > m.Latest() {
		evidence = "ran the cluster more recently, according to the quorum disk"
	}
	return fmt.Sprintf("%s %s; start cmand there, or run 'cman_tool expected -e 1' to continue without the changes made there", m.names(m.Stale.Awaited), evidence)
}
