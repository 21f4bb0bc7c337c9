package replica

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Audit begins a comparison of all replicas.
func (r *Replica) Audit() Output {
	r.out = Output{}
	if r.status == Normal && len(r.view.Members) > 0 && r.view.Members[0] == r.local {
		r.send(Message{Audit: &r.audited})
	}
	return r.output()
}

// resync has a member whose state differs recover from the first other one that is in
// step. Where there is no other one, its state counts.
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

// await gives up the manager until the snapshot of that key comes. What the backlog has
// led to is in it.
func (r *Replica) await(key string) {
	r.status, r.awaited, r.backlog = Recovering, key, nil
}

// recover keeps what is delivered until the awaited snapshot comes, and has that
// read.
func (r *Replica) recover(d cluster.Delivery) {
	r.backlog = append(r.backlog, d)
	if key, ok := snapshotKey(d.Message.Data); ok && key == r.awaited {
		r.reading = true
		r.begin("restore", func() rgmanager.Event { return restore(d.Message.Data) })
	}
}

// compare checks this node's hash of the previous audit against the sender's.
func (r *Replica) compare(from cluster.NodeID, a audit) {
	if r.audited.Hash != "" && a.Applied == r.audited.Applied && a.Hash != r.audited.Hash {
		r.warn("this node's state differs from node %d's; loading a snapshot", from)
		r.send(Message{Resync: &resync{Key: fmt.Sprintf("resync %s %d", r.self.Boot, r.applied)}})
	}
	of, applied := r.manager, r.applied
	data, err := of.Snapshot()
	if err != nil {
		r.warn("cannot hash the state: %v", err)
		return
	}
	r.begin("hash", func() rgmanager.Event {
		return hashed{of: of, audit: audit{Hash: rgmanager.HashOf(data), Applied: applied}}
	})
}
