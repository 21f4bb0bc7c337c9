package epoch

import (
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Epochs is what each node stores about the quorums that it was in. An epoch numbers a quorum, like
// a term in Raft. If a Roster (the members and the unfenced lost nodes) is kept, each change of it begins an
// epoch too.
type Epochs struct {
	// Epoch is the latest established epoch, that is, one that a majority has stored. Of two nodes, the one
	// with the higher Epoch has the newer state.
	Epoch uint64
	// Promised is the latest epoch that has begun, but may not be established yet. 0 means the same as Epoch.
	// Promised does not prove that the state is newer, because the other members may have been lost before
	// they stored that epoch.
	Promised uint64 `json:",omitempty"`
	// Roster is kept only if conf.Config.WaitsIfStale is true.
	Roster Roster `json:",omitzero"`
	// QuorateIn is the latest corosync membership in which the members had quorum. It is maintained only if a
	// Roster is kept.
	QuorateIn cluster.RingID `json:",omitzero"`
	// Missed is the epoch that began when some node last missed a change of the durable state (see
	// cluster.EpochStamp). It is maintained only with a quorum disk.
	Missed uint64 `json:",omitempty"`
}

// Latest returns the highest epoch that has begun. It is 0 if there has been no numbered quorum.
func (e Epochs) Latest() uint64 { return max(e.Epoch, e.Promised) }

// EpochStamp returns the epochs to write to the quorum disk, from which a node can tell whether its state is current.
func (e Epochs) EpochStamp() cluster.EpochStamp {
	return cluster.EpochStamp{Epoch: e.Latest(), Missed: e.Missed}
}

// Numbered reports whether the quorums of a cluster get epochs. With two_node and stale_state="warn" they do not,
// because both nodes can have quorum at the same time.
func Numbered(c *conf.Config) bool { return !c.TwoNode || c.WaitsIfStale() }

// Tracker is the replicated state of this package. The order of its fields is part of the protocol.
type Tracker struct {
	Epochs
	// StampedEpoch is the epoch (cluster.EpochStamp.Needed) that this quorum has read back from the quorum disk.
	// The stamp is known to be written once StampedEpoch has reached Missed.
	StampedEpoch uint64 `json:"DiskStamped,omitempty"`
	// Stale holds what Prove needs to decide whether the members' state is out of date. It is used only
	// without quorum.
	Stale Check `json:",omitzero"`
}

// Begin starts a new epoch, if the cluster numbers its quorums. The new epoch is higher than `latest`, the
// highest epoch that a member has stored.
func (t *Tracker) Begin(v View, latest uint64) {
	if Numbered(v.Conf) {
		t.Promised = max(t.Latest(), latest) + 1
	}
}

// Form starts the first epoch of a new quorum, like Begin. The epoch is higher than the one read from the
// quorum disk. Form then resets Tracker.Stale and Tracker.StampedEpoch.
func (t *Tracker) Form(v View, latest uint64) {
	t.Begin(v, max(latest, t.Stale.DiskEpoch))
	t.Stale, t.StampedEpoch = Check{}, 0
}

// Establish records that enough members have stored the latest epoch.
func (t *Tracker) Establish() { t.Epoch = t.Latest() }

// MembersChanged begins an epoch after nodes have joined or left a quorum, if a roster is kept. If a departed
// node had not confirmed that it stored a change, the node counts as having missed that change.
func (t *Tracker) MembersChanged(v View, left cluster.NodeIDs, latest uint64) {
	if !v.keepsRoster() {
		return
	}
	t.Begin(v, latest)
	unconfirmed := func(n Node) bool {
		return left.Has(n.ID) && (v.Updating || !n.HasIntent || v.Missing(n.ID).Any)
	}
	if v.WritesEpochStamp() && v.any(unconfirmed) {
		t.changeMissed(v)
	}
}

// StateChanged records that the absent nodes, if any, have missed a change. It must be called after every
// change of the durable state: cluster.conf, the administrators' settings or a VM record.
func (t *Tracker) StateChanged(v View) {
	if len(v.absent()) > 0 {
		t.changeMissed(v)
	}
}

// Stamp begins an epoch that the quorum disk demands of every node. It is for a change after which the members may
// exit at once, so that no heartbeat would record its serial.
func (t *Tracker) Stamp(v View) {
	if v.WritesEpochStamp() {
		t.Promised = t.Latest() + 1
		t.Missed = t.Promised
	}
}

// CountsAsComplete reports whether the quorum relies on a node to have stored all of the state.
func (t *Tracker) CountsAsComplete(v View, id cluster.NodeID) bool {
	return v.Quorate && t.Roster.Of(id) == Complete
}

// StoreFailed records that a node could not write a change.
func (t *Tracker) StoreFailed(v View, id cluster.NodeID) {
	if t.CountsAsComplete(v, id) && !v.hasStoredAll(v.node(id)) {
		t.setRoster(v, id)
		t.changeMissed(v)
	}
}

// changeMissed records that some node has missed a change. It begins a new epoch and stores that epoch in
// Missed, so that a node with an older epoch counts as out of date. changeMissed does nothing without a
// quorum disk, or if the stamp already marks every earlier epoch as out of date.
func (t *Tracker) changeMissed(v View) {
	if t.EpochStamp().Needed() < t.Latest() {
		t.Stamp(v)
	}
}

// AfterEvent brings the roster up to date. It must be called after every event.
func (t *Tracker) AfterEvent(v View) {
	if !v.Quorate {
		return
	}
	t.setRoster(v, 0)
	if v.keepsRoster() {
		t.QuorateIn = v.Ring
	}
	if v.WritesEpochStamp() {
		t.Missed = t.EpochStamp().Needed()
	}
}
