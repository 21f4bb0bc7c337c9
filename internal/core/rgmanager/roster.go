package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/model/cluster"
)

// StoreFailed reports that a node could not write a VM record or the administrators' settings (Intent) to its
// disk.
type StoreFailed struct{ Node cluster.NodeID }

func (StoreFailed) kind() string     { return "store failed" }
func (e StoreFailed) String() string { return fmt.Sprintf("store failed on %d", e.Node) }

// CountsAsComplete reports whether the quorum relies on a node to have all durable state on its disk. Such a
// node must send StoreFailed after a failed write.
func (m *Manager) CountsAsComplete(id cluster.NodeID) bool {
	return m.Tracker.CountsAsComplete(m.quorumView(), id)
}

// lagUnstamped reports whether the quorum disk has yet to show that a member lacks a change. If all members exited
// now, that one could continue alone.
func (m *Manager) lagUnstamped() bool {
	lags := func(id cluster.NodeID) bool {
		if m.CountsAsComplete(id) {
			return m.missingRecords(id).Obtainable
		}
		return m.Roster.Of(id) == epoch.Lagging && m.AwaitsDiskEpoch()
	}
	return m.WritesEpochStamp() && slices.ContainsFunc(m.nodesWhere((*node).isMember), lags)
}

// quorumView is like Manager.epochView, but omits the per-node facts. That makes it cheap enough for the
// queries that run after every event.
func (m *Manager) quorumView() epoch.View {
	return epoch.View{Conf: m.conf, Ring: m.Ring, Quorate: m.Quorate, Manual: m.ExpectedOverride != 0,
		Updating: m.Update != nil, Shrinks: m.Update != nil && m.Update.LowersQuorum, Serial: m.RevisionToStore().Serial}
}

// epochView returns the facts about the quorum and its nodes from which package epoch decides whether the
// stored state is current. The result is valid until the manager's state changes.
func (m *Manager) epochView() epoch.View {
	v := m.quorumView()
	if !m.conf.DisjointQuorums() {
		return v
	}
	v.Nodes, v.Missing = make([]epoch.Node, len(m.Nodes)), m.missingRecords
	for i, id := range m.nodeIDs() {
		n := m.node(id)
		v.Nodes[i] = epoch.Node{ID: id, Online: n.Online, Member: n.isMember(), Down: n.down(),
			HasIntent: n.Stored.Compare(m.Revision) >= 0, Unreported: m.AwaitsInventory(id), Serial: n.Stored.Serial}
	}
	return v
}

func (m *Manager) missingRecords(id cluster.NodeID) (missing epoch.Missing) {
	for _, r := range m.RecordsMissingOn(id) {
		record := m.VMRecords[r.Service]
		missing.Any = true
		// A holder that cannot store this generation can have stored an earlier one, which the node lacks too.
		inMemory := r.Version.Holder != id && m.node(r.Version.Holder).isMember()
		missing.Obtainable = missing.Obtainable || len(record.Stored) > 0 || record.Renumbered || inMemory
		missing.InTransit = missing.InTransit || m.node(r.Version.Holder).isMember()
	}
	return missing
}

// OnlyRuns reports whether a node runs services, and all services run that should. The node then harms
// no guest by sending no events. A new quorum has not located the services yet, so `found` says which run on that node.
func (m *Manager) OnlyRuns(id cluster.NodeID, found []string) bool {
	waits := func(s *service) bool {
		mayRun := s.State == cluster.Uninitialized && (slices.Contains(found, s.name) || len(s.MayRun.Without(id)) > 0)
		rejoined := s.State == cluster.Recoverable && len(m.nodesAmong(s.MayRun.Without(id), (*node).isMember)) > 0
		mayRun = mayRun || rejoined
		return s.State != cluster.Started && s.State != cluster.Migrating && !mayRun && m.shouldRun(s)
	}
	return m.LeavesBehind(id) && !slices.ContainsFunc(m.order, waits)
}
