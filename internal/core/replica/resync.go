package replica

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Audit starts a comparison of all replicas. It does nothing except on the member with the lowest ID.
func (r *Replica) Audit() Output {
	r.out = Output{}
	if r.status == Normal && len(r.view.Members) > 0 && r.view.Members[0] == r.local {
		// The hash is sent once. If corosync holds this audit back, the next one would repeat a hash that the others
		// have replaced by then.
		r.send(Message{Audit: new(r.audited)})
		r.audited = audit{}
	}
	return r.output()
}

// resync handles a snapshot request from member `from`, whose state differs. The first other member with
// current state sends the snapshot. If there is no such member, `from` keeps its state.
func (r *Replica) resync(from cluster.NodeID, key string) {
	synced := slices.DeleteFunc(r.synced(), func(id cluster.NodeID) bool { return id == from })
	if len(synced) == 0 {
		return
	}
	r.recovering[from] = key
	switch r.local {
	case from:
		r.await(key)
	case synced[0]:
		r.snapshot(key)
	}
}

// await stops using the manager until the snapshot with this key arrives. It drops the deliveries that
// have not been applied yet (the backlog), because the snapshot includes their effects.
func (r *Replica) await(key string) {
	r.status, r.awaited, r.backlog = Recovering, key, nil
}

// recover queues a message to be applied after the awaited snapshot. If the message is that snapshot, recover
// also starts a background Job that decodes it.
func (r *Replica) recover(d cluster.Delivery) {
	r.backlog = append(r.backlog, d)
	if key, ok := snapshotKey(d.Message.Data); ok && key == r.awaited {
		r.reading = true
		r.begin("restore", func() rgmanager.Event { return restore(d.Message.Data) })
	}
}

// compare checks this node's hash from the previous audit against the sender's, and requests a snapshot if
// they differ. It then starts a background Job that computes the hash for the next audit.
func (r *Replica) compare(from cluster.NodeID, a audit) {
	if sameMoment := r.audited.Hash != "" && a.Hash != "" && a.Applied == r.audited.Applied; sameMoment && a.Hash != r.audited.Hash {
		r.warn("this node's state differs from node %d's; loading a snapshot", from)
		r.send(Message{Resync: &resync{Key: fmt.Sprintf("resync %s %d", r.self.RunID, r.applied)}})
	}
	of, applied := r.manager, r.applied
	r.audited = audit{} // until the new hash is ready
	data, err := of.Snapshot()
	if err != nil {
		r.warn("cannot hash the state: %v", err)
		return
	}
	r.begin("hash", func() rgmanager.Event {
		return hashed{of: of, audit: audit{Hash: rgmanager.HashOf(data), Applied: applied}}
	})
}
