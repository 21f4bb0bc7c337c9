package replica

import (
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

const (
	// HeartbeatInterval is how often a member says that it lives (Message.Beat).
	HeartbeatInterval = timing.Heartbeat
	// heartbeatTimeout is how long a member may say nothing before it is evicted. It
	// counts as dead then, and has rgmanager.GraceTime to come back.
	heartbeatTimeout = 15 * time.Second
)

// Silent is a member that is to be evicted: no heartbeat has come for so long.
type Silent struct {
	Node        cluster.NodeID
	For         time.Duration
	incarnation uint64
}

// Evict is the message that evicts it.
func (s Silent) Evict() Message {
	return Message{Evict: &evict{Node: s.Node, Incarnation: s.incarnation}}
}

// Silent returns the members that this one is to evict. It is to be called each
// HeartbeatInterval. Of the members that are heard the lowest evicts. One that does
// not hear itself cannot judge the others.
func (r *Replica) Silent(now time.Time) []Silent {
	if !r.InStep() || now.Sub(r.heard[r.local]) > 2*HeartbeatInterval {
		r.alone = now
		return nil
	}
	var silent []Silent
	judge := true
	for _, id := range r.view.Members {
		incarnation := r.manager.Member(id).Incarnation
		last := r.heard[id]
		if last.Before(r.alone) {
			last = r.alone // no member is silent for longer than this one listens
		}
		switch quiet := now.Sub(last); {
		case incarnation == 0:
		case quiet <= heartbeatTimeout:
			judge = judge && (id >= r.local || r.recovering[id] != "") // such a one cannot judge
		case judge:
			silent = append(silent, Silent{id, quiet, incarnation})
		}
	}
	return silent
}

// LastHeard is when a message of a node was last delivered; zero: never.
func (r *Replica) LastHeard(node cluster.NodeID) time.Time { return r.heard[node] }
