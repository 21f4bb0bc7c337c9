package local

import (
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// The wait for a victim's watchdog counts from the loss of that node, however long the earlier fence methods take.
// Cluster time can jump, so each member measures that time on its own clock.

// lostNode holds when this node has first seen a victim's loss and its wait.
type lostNode struct {
	loss   rgmanager.Loss
	at     time.Time
	wait   rgmanager.FenceWait
	waitAt time.Time
	// A timer restarts if its member leaves or cluster.conf changes, and a new member counts from its join. The
	// deadline in the status therefore counts from the latest such change.
	cluster   clusterShape
	changedAt time.Time
}

type clusterShape struct {
	incarnations uint64 // the members' sum
	joining      bool
	version      int
}

// deadline returns when the victim's wait ends at the latest.
func (v lostNode) deadline() time.Time {
	return slices.MaxFunc([]time.Time{v.waitAt.Add(v.wait.For), v.changedAt.Add(max(v.wait.For, v.wait.AfterLoss))}, time.Time.Compare)
}

// followVictims updates c.victims after some events. In a new quorum, the victims may have had a quorum of their own.
func (c *Core) followVictims(events []rgmanager.Event, loaded bool) {
	lapsed := func(ev rgmanager.Event) bool { v, ok := ev.(rgmanager.View); return ok && (v.Lapsed || !v.Quorate) }
	if loaded || slices.ContainsFunc(events, lapsed) {
		clear(c.victims)
	}
	m := c.replica.Manager()
	if m == nil || len(events) == 0 && !loaded {
		return
	}
	for _, n := range m.Conf().Nodes {
		if !m.MustBeFenced(n.ID) {
			delete(c.victims, n.ID)
			continue
		}
		v, known := c.victims[n.ID]
		if loss := m.LossOf(n.ID); !known || v.loss != loss {
			v = lostNode{loss: loss, at: c.now}
		}
		if wait := m.FenceWait(n.ID); wait != v.wait {
			v.wait, v.waitAt = wait, c.now
		}
		if shape := shapeOf(m); shape != v.cluster {
			v.cluster, v.changedAt = shape, c.now
		}
		c.victims[n.ID] = v
	}
}

func shapeOf(m *rgmanager.Manager) clusterShape {
	shape := clusterShape{joining: m.AwaitsProbe(), version: m.Conf().Version}
	for _, n := range m.Conf().Nodes {
		shape.incarnations += m.Member(n.ID).Incarnation
	}
	return shape
}

// remainingWait returns the rest of a wait that began with the loss of a victim. Only a wait of 0 gives 0.
func (c *Core) remainingWait(id cluster.NodeID, wait time.Duration) time.Duration {
	v, known := c.victims[id]
	if !known || wait == 0 {
		return wait
	}
	return max(wait-c.now.Sub(v.at), time.Millisecond)
}
