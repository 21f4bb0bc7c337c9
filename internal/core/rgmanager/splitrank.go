package rgmanager

import (
	"math"

	"fangnetz/internal/model/cluster"
)

// SplitRank returns a node's rank in a split of a pair. The weight is the number of its services, unless a fence
// delay chooses the winner.
func (m *Manager) SplitRank(id cluster.NodeID) cluster.SplitRank {
	if len(m.conf.Nodes) != 2 || !m.lists(id) {
		return cluster.SplitRank{}
	}
	rank := cluster.SplitRank{Drained: m.node(id).Drained, Weight: uint16(min(m.serviceCount(id), math.MaxUint16-1))}
	if m.conf.ChosenWinner() == id {
		rank.Weight = math.MaxUint16
	}
	return rank
}
