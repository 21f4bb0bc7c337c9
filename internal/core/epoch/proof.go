package epoch

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// Check holds what Tracker.Prove needs to decide whether the members have the newest state. It is used before
// they form a quorum.
type Check struct {
	Awaited cluster.NodeIDs `json:",omitempty"` // absent nodes that may have newer state
	// DiskRead is set when DiskEpoch, DiskMissed and DiskSerial hold the stamp of the quorum disk.
	DiskRead   bool   `json:",omitempty"`
	DiskEpoch  uint64 `json:",omitempty"`
	DiskMissed uint64 `json:",omitempty"`
	DiskSerial int64  `json:",omitempty"`
	Overridden bool   `json:",omitempty"` // cman_tool expected has overridden the check
	// ByStamp is the verdict, ReadDisk or Wait, for members that depend on no absent node. Otherwise it is Current.
	ByStamp Verdict `json:",omitempty"`
	// Unreadable is set when such members have given up reading the stamp.
	Unreadable bool `json:",omitempty"`
}

// Waits reports whether the check keeps the members from forming a quorum.
func (c Check) Waits() bool { return len(c.Awaited) > 0 || c.ByStamp != Current }

// Verdict says whether members that have enough votes may form a quorum.
type Verdict int

// The verdicts.
const (
	Current  Verdict = iota // they may, because they cannot have missed a change
	Unproven                // they may, because cluster.conf or an administrator accepts the risk
	ReadDisk                // they must wait until the stamp on the quorum disk has been read
	Wait                    // they must wait until an absent node returns, or an administrator ends the wait
)

// Prove decides whether the members may form a quorum, and records the nodes that they must wait for in
// Stale.Awaited. `latest` is the highest epoch that a member has stored.
func (t *Tracker) Prove(v View, latest uint64) Verdict {
	absent := v.absent()
	couldRunAlone := v.Conf.CouldFormQuorum(absent) || t.Roster.Shrinks && slices.ContainsFunc(absent, t.Roster.Has)
	switch {
	case !couldRunAlone && v.AlwaysReadsStamp && v.hasStamp():
		return t.proveByStamp(v, latest)
	case !v.Conf.DisjointQuorums() || !couldRunAlone:
		return Current
	case v.keepsRoster() && t.provenCurrent(v, latest):
		return Current
	case !v.keepsRoster() || t.Stale.Overridden:
		return Unproven
	}
	if t.Stale.Awaited = absent; t.awaitsProof(v) {
		return ReadDisk
	}
	return Wait
}

// proveByStamp judges members that share a node with every earlier quorum. Only a restore or a reinstallation can
// have put them behind the stamp, because a node stamps only what it has stored.
func (t *Tracker) proveByStamp(v View, latest uint64) Verdict {
	ahead := t.Stale.stamp().Needed() > max(latest, t.Latest()) || t.RolledBack(v)
	switch s := &t.Stale; {
	case s.DiskRead && !ahead:
		return Current
	case s.Overridden || s.Unreadable:
		return Unproven
	case s.DiskRead:
		s.ByStamp = Wait
	default:
		s.ByStamp = ReadDisk
	}
	return t.Stale.ByStamp
}

func (c Check) stamp() cluster.EpochStamp {
	return cluster.EpochStamp{Epoch: c.DiskEpoch, Missed: c.DiskMissed, Serial: c.DiskSerial}
}

// provenCurrent reports whether the roster and the stamp show that the members have missed no change.
func (t *Tracker) provenCurrent(v View, latest uint64) bool {
	// If the corosync membership is the same as in the last quorum, only an online node whose cmand has not
	// joined could have newer state.
	sameRing := t.QuorateIn == v.Ring && !v.any(func(n Node) bool { return n.Online && !n.Member })
	stillRunsVMs := func(n Node) bool { return n.Member && sameRing && t.Roster.Of(n.ID) == Lagging }
	hasState := func(n Node) bool { return n.Member && t.Roster.Of(n.ID) == Complete || stillRunsVMs(n) }
	wereInLast := v.any(hasState) && latest <= t.Latest()
	switch {
	case t.Stale.DiskRead:
		restored := t.RolledBack(v) && !v.any(stillRunsVMs) // a lagging node may never have stored the serial
		return t.Stale.DiskEpoch == 0 || wereInLast && !t.BehindDisk() && !restored
	case v.Conf.QuorumDisk != nil && !v.Manual:
		return false
	}
	return wereInLast && (sameRing || !slices.ContainsFunc(v.absent(), t.Roster.Has))
}

// BehindDisk reports whether the stamp that was read shows a change that the members have missed.
func (t *Tracker) BehindDisk() bool {
	return t.Stale.stamp().Needed() > t.Latest()
}

// RolledBack reports whether the stamp that was read shows a change that the members no longer have. The result
// has that meaning only if BehindDisk is false.
func (t *Tracker) RolledBack(v View) bool { return t.Stale.DiskSerial > v.Serial }

// Override lets the next Prove accept the members' state, after cman_tool expected.
func (t *Tracker) Override(v View) { t.Stale.Overridden = !v.Quorate && v.keepsRoster() }

// Outdated reports whether the members are waiting for an absent node that may have newer state. It returns
// false while a read of the quorum disk could still end the wait. While it returns true, the members leave
// the vote of the quorum device to the other nodes.
func (t *Tracker) Outdated(v View) bool { return len(t.Stale.Awaited) > 0 && !t.awaitsProof(v) }

// ViewChanges clears the parts of Tracker.Stale that a membership change makes obsolete. v is the view
// before the change. `ring`, `quorate` and `members` describe the view after it.
func (t *Tracker) ViewChanges(v View, ring cluster.RingID, quorate bool, members cluster.NodeIDs) {
	returned := slices.ContainsFunc(members, t.Stale.Awaited.Has)
	gaveUpVote := v.Conf.Arbiter != nil && t.Outdated(v) && !quorate
	switch {
	case ring != v.Ring:
		t.Stale = Check{}
	case gaveUpVote && !returned && !t.Stale.Overridden:
		return
	case !quorate:
		t.Stale = Check{Overridden: t.Stale.Overridden}
	}
	t.Stale.Awaited, t.Stale.ByStamp = nil, Current
}
