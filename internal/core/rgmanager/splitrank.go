package rgmanager

import (
	"math"
	"time"

	"fangnetz/internal/model/cluster"
)

// SplitRank returns a node's rank in a split of a pair. The weight is the number of its services, unless a fence
// delay chooses the winner.
func (m *Manager) SplitRank(id cluster.NodeID) cluster.SplitRank {
	if len(m.conf.Nodes) != 2 || !m.lists(id) {
		return cluster.SplitRank{}
	}
	rank := cluster.SplitRank{Drained: m.node(id).drained(), Weight: uint16(min(m.serviceCount(id), math.MaxUint16-1))}
	if m.conf.ChosenWinner() == id {
		rank.Weight = math.MaxUint16
	}
	return rank
}

// HeadStart is how long the winner of a two_node split has to fence the loser, before the loser's agent acts.
const HeadStart = 5 * time.Second

// splitDelay returns how long the only member of a view must wait before it fences its lost two_node peer, in
// addition to post_fail_delay. It must be called before the view is applied, while both sides of a split still have
// the same state. The winner never waits, and a tie goes to the lower node ID.
func (m *Manager) splitDelay(ev View) time.Duration {
	if !m.conf.TwoNode || len(m.conf.Nodes) != 2 || len(ev.Online) != 1 {
		return 0
	}
	self, peer := m.conf.Nodes[0], m.conf.Nodes[1]
	if ev.Online.Has(peer.ID) {
		self, peer = peer, self
	}
	if peerCanFence := m.node(peer.ID).isMember() && len(self.Fence) > 0; !peerCanFence {
		return 0
	}
	ours, theirs := m.SplitRank(self.ID), m.SplitRank(peer.ID)
	m.placed = nil // the view changes these counts
	loses := ours.Drained
	if ours.Drained == theirs.Drained {
		outranked := ours.Weight < theirs.Weight || ours.Weight == theirs.Weight && self.ID > peer.ID
		loses = outranked && m.conf.ChosenWinner() == 0 // otherwise the agent waits
	}
	if !loses {
		return 0
	}
	return max(HeadStart+m.conf.FenceDelay(self)-m.conf.FenceDelay(peer), 0)
}
