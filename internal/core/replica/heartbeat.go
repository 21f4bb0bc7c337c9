package replica

import (
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

const (
	// HeartbeatInterval is how often each member multicasts a heartbeat (Message.Beat).
	HeartbeatInterval = timing.Heartbeat
	// heartbeatTimeout is how long a member may send nothing before it is evicted. Its cmand then counts as
	// dead, and has rgmanager.GraceTime to rejoin.
	heartbeatTimeout = 15 * time.Second
)

// Silent is a member that must be evicted, because its heartbeats have stopped. For is how long it has sent
// nothing.
type Silent struct {
	Node        cluster.NodeID
	For         time.Duration
	incarnation uint64
}

// Evict returns the message that evicts the member.
func (s Silent) Evict() Message {
	return Message{Evict: &evict{Node: s.Node, Incarnation: s.incarnation}}
}

// Silent returns the members that this node must evict. Call it once per HeartbeatInterval. The responsive
// member with the lowest ID evicts every silent member. The others evict only those with an ID below that
// member's. A node that does not receive its own messages evicts nobody, because the fault may be its own.
func (r *Replica) Silent(now time.Time) []Silent {
	if !r.InStep() || now.Sub(r.lastReceived[r.local]) > 2*HeartbeatInterval {
		r.alone = now
		return nil
	}
	var silent []Silent
	judge := true
	for _, id := range r.view.Members {
		incarnation := r.manager.Member(id).Incarnation
		last := r.lastReceived[id]
		if last.Before(r.alone) {
			last = r.alone // count only the time in which this node could receive
		}
		switch quiet := now.Sub(last); {
		case incarnation == 0:
		case quiet <= heartbeatTimeout:
			judge = judge && (id >= r.local || r.recovering[id] != "") // a member that awaits a snapshot cannot evict
		case judge:
			silent = append(silent, Silent{id, quiet, incarnation})
		}
	}
	return silent
}

// LastReceived returns when the latest message from a node was delivered, or the zero time if none was.
func (r *Replica) LastReceived(node cluster.NodeID) time.Time { return r.lastReceived[node] }
