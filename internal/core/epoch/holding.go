package epoch

import "fangnetz/internal/model/cluster"

// The rules in this file decide who is on the roster, and with which holding.

// setRoster begins an epoch if the roster has changed. failed is a node that could not store a
// change, or 0.
func (t *Tracker) setRoster(v View, failed cluster.NodeID) {
	var next Roster
	if v.keepsRoster() {
		next.Entries = t.entries(v, failed)
		next.Shrinks = v.Shrinks && len(next.Entries) > 0
	}
	if !next.Equal(t.Roster) {
		t.Roster, t.Promised = next, t.Latest()+1
	}
}

// entries lists the members. A lost node stays on the roster until it is known to be down, because
// it may have had quorum too.
func (t *Tracker) entries(v View, failed cluster.NodeID) []Entry {
	list := make([]Entry, 0, len(v.Nodes))
	keepsLeaver := t.leftBeforeJoinStored(v)
	for _, n := range v.Nodes {
		remains := t.Roster.Has(n.ID) && (!n.Down || keepsLeaver)
		if n.Member || remains {
			list = append(list, Entry{n.ID, t.holding(v, n, n.ID == failed)})
		}
	}
	return list
}

func (t *Tracker) holding(v View, n Node, storeFailed bool) Holding {
	synced := t.staysSynced(n) || t.hasAllRecords(v, n) && t.joinStored(v)
	staysComplete := t.Roster.Of(n.ID) == Complete && n.Online && !storeFailed
	switch {
	case !synced:
		return Joining
	case staysComplete || v.hasStoredAll(n):
		return Complete
	}
	return Lagging
}

// staysSynced reports whether a node had the state and cannot have missed a change. It relies on
// the rule that no record is acknowledged while an online node lacks it.
func (t *Tracker) staysSynced(n Node) bool { return t.Roster.synced(n.ID) && n.Online }

// hasAllRecords reports whether a member has received the VM records of the other nodes.
func (t *Tracker) hasAllRecords(v View, n Node) bool {
	unreported := func(other Node) bool { return other.Unreported || t.staysSynced(other) && !other.Member }
	return n.Member && !v.any(unreported) && !v.Missing(n.ID).Obtainable
}

// joinStored reports whether no node can still start alone on a roster that lacks the new members.
// Each join begins a revision of the intent, which a node confirms only after it has stored the roster.
func (t *Tracker) joinStored(v View) bool {
	unconfirmed := func(n Node) bool { return t.Roster.Of(n.ID) == Complete && n.Online && !n.HasIntent }
	return !v.ProvesByRoster() || !v.any(unconfirmed)
}

// leftBeforeJoinStored reports whether only new members remain, of which a departed node may not know.
func (t *Tracker) leftBeforeJoinStored(v View) bool {
	return !t.joinStored(v) && !v.any(func(n Node) bool { return n.Member && t.Roster.synced(n.ID) })
}

// LostSyncedNodes reports whether all remaining nodes have joined too recently to have the state.
// Their quorum must then be proven again.
func (t *Tracker) LostSyncedNodes(v View) bool {
	return v.any(func(n Node) bool { return t.Roster.synced(n.ID) }) && !v.any(t.staysSynced)
}
