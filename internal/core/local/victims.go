package local

import (
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// The wait for a victim's watchdog counts from the loss of that node, however long the earlier fence methods take.
// Cluster time can jump, so each member measures that time on its own clock.

// lostNode holds when this node has first seen a victim's loss, and the timer that delays its fencing.
type lostNode struct {
	loss    rgmanager.Loss
	at      time.Time
	timer   rgmanager.Op
	timerAt time.Time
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
		if timer := m.FenceWait(n.ID).Timer; timer != v.timer {
			v.timer, v.timerAt = timer, c.now
		}
		c.victims[n.ID] = v
	}
}

// remainingWait returns the rest of a wait that began with the loss of a victim. Only a wait of 0 gives 0.
func (c *Core) remainingWait(id cluster.NodeID, wait time.Duration) time.Duration {
	v, known := c.victims[id]
	if !known || wait == 0 {
		return wait
	}
	return max(wait-c.now.Sub(v.at), time.Millisecond)
}
