package epoch

import "fangnetz/internal/model/cluster"

// AwaitsDisk reports whether a read of the quorum disk is outstanding. Before a quorum forms, the read
// proves that the members' state is current. Afterwards, the read confirms that the quorum's stamp is on
// the disk.
func (t *Tracker) AwaitsDisk(v View) bool { return t.awaitsProof(v) || t.epochStampPending(v) }

func (t *Tracker) awaitsProof(v View) bool {
	return t.Stale.Waits() && v.Conf.QuorumDisk != nil && !t.Stale.DiskRead
}

func (t *Tracker) epochStampPending(v View) bool {
	return v.WritesEpochStamp() && t.StampedEpoch < t.EpochStamp().Needed()
}

// DiskRead handles the stamp that a member has read from the quorum disk. `ring` identifies the corosync
// membership at the time of the read. A read made in another membership is ignored.
func (t *Tracker) DiskRead(v View, ring cluster.RingID, stamp cluster.EpochStamp) {
	switch {
	case !t.AwaitsDisk(v) || ring != v.Ring:
	case !v.Quorate:
		t.Stale.DiskRead, t.Stale.DiskEpoch, t.Stale.DiskMissed = true, stamp.Epoch, stamp.Missed
		t.Stale.DiskSerial = stamp.Serial
	case stamp.Epoch > t.Latest():
		// The stamp was written by an earlier cluster, or before the nodes were restored to older state.
		t.Promised, t.Missed = stamp.Epoch+1, stamp.Epoch+1
	case stamp.Epoch == 0: // the quorum disk is not in use
		t.StampedEpoch = t.EpochStamp().Needed()
	default:
		t.StampedEpoch = stamp.Needed()
	}
}

// DiskUnreadable handles a member's report that it has tried in vain to read the stamp.
func (t *Tracker) DiskUnreadable(v View, ring cluster.RingID) {
	if t.Stale.ByStamp == ReadDisk && ring == v.Ring {
		t.Stale.Unreadable = true
	}
}

// Durable reports whether the absent nodes are unable to form a quorum that lacks the changes so far: either
// those nodes cannot form a quorum, or they would detect that they have missed the changes. No change may be
// acknowledged until Durable returns true.
func (t *Tracker) Durable(v View) bool {
	unnoticed := t.epochStampPending(v) || t.leftBeforeJoinStored(v)
	return !unnoticed || !v.Conf.CouldFormQuorum(v.absent())
}

// StoredSerial returns the serial for the stamp, or 0. Every node that the stamp's epochs accept has confirmed that
// serial, so it may reach the disk at any later time, or never, and nothing waits for it.
func (t *Tracker) StoredSerial(v View) int64 {
	onlyJoining := !v.any(func(n Node) bool { return n.Member && t.Roster.Of(n.ID) != Joining })
	if !v.WritesEpochStamp() || onlyJoining { // a later quorum does not count a joining node's serial
		return 0
	}
	serial, rejectsAbsent := v.Serial, t.StampedEpoch >= t.Latest()
	for _, n := range v.Nodes {
		if n.Member || !rejectsAbsent {
			serial = min(serial, n.Serial)
		}
	}
	return serial
}
