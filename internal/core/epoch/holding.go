package epoch

import "fangnetz/internal/model/cluster"

// The rules in this file decide which nodes are on the roster (the members and the unfenced lost nodes), and
// how much of the durable state each one has (its Holding). That state is cluster.conf, the administrators'
// settings and the VM records.

// setRoster recomputes the roster, and begins an epoch if the roster has changed. `failed` is a node that
// could not store a change, or 0.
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

// entries returns the entries of the next roster, which include all members. A lost node stays on the roster
// until it is known to be down, because it may have quorum in another partition.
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

// staysSynced reports whether a node has received the state and is still online. Such a node cannot have
// missed a change, because no VM record is acknowledged while an online node lacks it.
func (t *Tracker) staysSynced(n Node) bool { return t.Roster.synced(n.ID) && n.Online }

// hasAllRecords reports whether a member has received the VM records of the other nodes.
func (t *Tracker) hasAllRecords(v View, n Node) bool {
	unreported := func(other Node) bool { return other.Unreported || t.staysSynced(other) && !other.Member }
	return n.Member && !v.any(unreported) && !v.Missing(n.ID).Obtainable
}

// joinStored reports whether the existing nodes have stored the roster that includes the newly joined
// members. Until then, an existing node could restart alone, believing that no other node has the state.
// The evidence is Node.HasIntent: each join begins a new revision of the administrators' settings (the intent),
// which a node confirms only after storing the roster. With a quorum disk, the result is always true.
func (t *Tracker) joinStored(v View) bool {
	unconfirmed := func(n Node) bool { return t.Roster.Of(n.ID) == Complete && n.Online && !n.HasIntent }
	return !v.ProvesByRoster() || !v.any(unconfirmed)
}

// leftBeforeJoinStored reports whether only newly joined members remain, and a node that has left may not
// have stored the roster that lists them.
func (t *Tracker) leftBeforeJoinStored(v View) bool {
	return !t.joinStored(v) && !v.any(func(n Node) bool { return n.Member && t.Roster.synced(n.ID) })
}

// LostSyncedNodes reports whether every node that had received the state has gone offline. The remaining
// nodes joined too recently to have the state, so they keep their quorum only if they prove again that
// their state is current (see Prove).
func (t *Tracker) LostSyncedNodes(v View) bool {
	return v.any(func(n Node) bool { return t.Roster.synced(n.ID) }) && !v.any(t.staysSynced)
}
