package rgmanager

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// The rules in this file note which nodes have all durable state: cluster.conf, the intent and
// the VM records. stale.go uses these notes when a quorum forms.

// Roster is a set of nodes: their IDs, separated by spaces. Unlike a slice, it is comparable.
// The ID of a node that has received the durable state is followed by a mark.
type Roster string

const (
	completeMark = "*" // the node has stored the state
	laggingMark  = "+" // the node has some of it only in memory
	// shrinkMark follows the IDs during an update that lowers the quorum. A node that misses
	// the activation cannot tell from its cluster.conf which nodes can run without it.
	shrinkMark = " -"
)

func (r Roster) marks(id cluster.NodeID, mark string) bool {
	return slices.Contains(strings.Fields(string(r)), id.String()+mark)
}

// Has reports whether a node is in the set.
func (r Roster) Has(id cluster.NodeID) bool { return r.synced(id) || r.marks(id, "") }

// Complete reports whether a node has stored all durable state.
func (r Roster) Complete(id cluster.NodeID) bool { return r.marks(id, completeMark) }

// HasComplete reports whether any node has.
func (r Roster) HasComplete() bool { return strings.Contains(string(r), completeMark) }

// Lags reports whether a node would lose some durable state in a restart.
func (r Roster) Lags(id cluster.NodeID) bool { return r.marks(id, laggingMark) }

func (r Roster) shrinks() bool { return strings.HasSuffix(string(r), shrinkMark) }

func (r Roster) synced(id cluster.NodeID) bool { return r.Complete(id) || r.Lags(id) }

// StoreFailed reports that a node could not write the intent or a VM record.
type StoreFailed struct{ Node cluster.NodeID }

func (StoreFailed) kind() string     { return "store failed" }
func (e StoreFailed) String() string { return fmt.Sprintf("store failed on %d", e.Node) }

// CountsAsComplete reports whether a node must send StoreFailed after a failed write.
func (m *Manager) CountsAsComplete(id cluster.NodeID) bool {
	return m.Quorate && m.Roster.Complete(id)
}

func (m *Manager) storeFailed(ev StoreFailed) {
	if m.CountsAsComplete(ev.Node) && !m.hasStoredAll(ev.Node) {
		m.setRoster(ev.Node)
		m.changeMissed()
	}
}

func (m *Manager) keepsRoster() bool { return m.conf.WaitsIfStale() }

// StampsDisk reports whether the quorum disk is told which changes a node has missed.
func (m *Manager) StampsDisk() bool {
	return m.Quorate && m.keepsRoster() && m.conf.QuorumDisk != nil
}

// stateChanged follows every change to cluster.conf, the intent or the content of a record.
func (m *Manager) stateChanged() {
	if m.StampsDisk() && len(m.absent()) > 0 {
		m.changeMissed()
	}
}

// membersLeft treats what the departed nodes had not confirmed as a change that they have missed.
func (m *Manager) membersLeft(left cluster.NodeIDs) {
	unconfirmed := func(id cluster.NodeID) bool {
		return m.Update != nil || !m.hasStoredIntent(id) || len(m.RecordsMissingOn(id)) > 0
	}
	if m.StampsDisk() && slices.ContainsFunc(left, unconfirmed) {
		m.changeMissed()
	}
}

// changeMissed begins an epoch that a node must have reached to count as current.
func (m *Manager) changeMissed() {
	if m.StampsDisk() && m.Stamp().Needed() < m.Latest() {
		m.Promised = m.Latest() + 1
		m.Missed = m.Promised
	}
}

// updateRoster begins a new epoch when the roster changes.
func (m *Manager) updateRoster() {
	if !m.Quorate {
		return
	}
	m.setRoster(0)
	if m.keepsRoster() {
		m.QuorateIn = m.Ring
	}
	if m.StampsDisk() {
		m.Missed = m.Stamp().Needed()
	}
}

// setRoster lists the members. A lost node stays on the roster until it is known to be down,
// because it may have had quorum too. failed is a node that could not store a change, or 0.
func (m *Manager) setRoster(failed cluster.NodeID) {
	var ids []string
	keepsLeaver := m.leftBeforeJoinStored()
	for _, id := range m.nodeIDs() {
		n := m.node(id)
		staysComplete := m.Roster.Complete(id) && n.Online && id != failed
		switch listed := m.keepsRoster() && (n.takesPart() || (!n.down() || keepsLeaver) && m.Roster.Has(id)); {
		case !listed:
		case !m.staysSynced(id) && !(m.hasAllRecords(id) && m.joinStored()):
			ids = append(ids, id.String())
		case staysComplete || m.hasStoredAll(id):
			ids = append(ids, id.String()+completeMark)
		default:
			ids = append(ids, id.String()+laggingMark)
		}
	}
	next := Roster(strings.Join(ids, " "))
	if next != "" && m.Update != nil && m.Update.LowersQuorum {
		next += shrinkMark
	}
	if next != m.Roster {
		m.Roster, m.Promised = next, m.Latest()+1
	}
}

// joinStored reports whether no node can still start alone on a roster that lacks the new members.
// Each join begins a revision of the intent, which a node confirms only after it has stored the roster.
func (m *Manager) joinStored() bool {
	unconfirmed := func(id cluster.NodeID) bool {
		return m.Roster.Complete(id) && m.node(id).Online && !m.hasStoredIntent(id)
	}
	return !m.provesByRoster() || !slices.ContainsFunc(m.nodeIDs(), unconfirmed)
}

// leftBeforeJoinStored reports whether only new members remain, of which a departed node may not know.
func (m *Manager) leftBeforeJoinStored() bool {
	return !m.joinStored() && !slices.ContainsFunc(m.nodesWhere((*node).takesPart), m.Roster.synced)
}

func (m *Manager) provesByRoster() bool {
	return m.keepsRoster() && m.conf.QuorumDisk == nil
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
	return m.node(id).takesPart() && !slices.ContainsFunc(m.nodeIDs(), unreported) && !m.lacksObtainableRecord(id)
}

func (m *Manager) lacksObtainableRecord(id cluster.NodeID) bool {
	return slices.ContainsFunc(m.RecordsMissingOn(id), func(r RecordData) bool {
		return len(m.VMRecords[r.Service].Stored) > 0 || m.VMRecords[r.Service].Renumbered
	})
}

func (m *Manager) hasStoredIntent(id cluster.NodeID) bool {
	return m.node(id).Stored.Compare(m.Revision) >= 0
}

func (m *Manager) hasStoredAll(id cluster.NodeID) bool {
	inTransit := func(r RecordData) bool { return m.node(r.Version.Holder).takesPart() }
	return m.node(id).takesPart() && m.hasStoredIntent(id) && !m.lacksObtainableRecord(id) && !slices.ContainsFunc(m.RecordsMissingOn(id), inTransit)
}

// lostSyncedNodes reports whether only nodes remain that joined too recently to have the VM records.
func (m *Manager) lostSyncedNodes() bool {
	return slices.ContainsFunc(m.nodeIDs(), m.Roster.synced) && !slices.ContainsFunc(m.nodeIDs(), m.staysSynced)
}
