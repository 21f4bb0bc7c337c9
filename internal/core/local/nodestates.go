package local

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// lastKnown returns what this node knows about its latest quorum when cmand starts.
func (s Self) lastKnown() rgmanager.LastKnown {
	stored := s.Intent.NodeStates
	rebooted := len(stored.Nodes) > 0 && s.Intent.BootID != s.BootID
	return rgmanager.LastKnown{NodeStates: stored, Rebooted: rebooted, Left: s.Left, Crashed: s.Unclean}
}

// followNodeStates notes whether the stored attendance must be compared with the manager's.
func (c *Core) followNodeStates(events []rgmanager.Event, loaded bool) {
	c.intent.nodeStatesDue = c.intent.nodeStatesDue || loaded || slices.ContainsFunc(events, rgmanager.ChangesNodeStates)
}

// nodeStatesChanged reports whether the manager's attendance differs from the one that was written last.
func (c *Core) nodeStatesChanged() bool {
	store := &c.intent
	store.nodeStatesDue = store.nodeStatesDue && !c.replica.Manager().NodeStates().Equal(store.nodeStates)
	return store.nodeStatesDue
}

// inquire starts an inquiry about an absent node, unless the same inquiry is still running.
func (c *Core) inquire(a rgmanager.Inquire) {
	if !c.inquires(a) {
		c.inquiries[a.About] = c.task(a, "")
		c.start(c.inquiries[a.About])
	}
}

func (c *Core) inquires(a rgmanager.Inquire) bool {
	t := c.inquiries[a.About]
	return t != nil && t.Action.(rgmanager.Inquire).Op == a.Op
}

// endInquiry frees a node's fence devices for an agent, because many accept only one session.
func (c *Core) endInquiry(id cluster.NodeID) {
	if t := c.inquiries[id]; t != nil && t.Action.(rgmanager.Inquire).Outside {
		delete(c.inquiries, id)
		c.emit(Cancel{Task: t})
	}
}

// inquired multicasts the result of an inquiry, unless a later inquiry or a new manager has superseded it.
func (c *Core) inquired(a rgmanager.Inquire, ev rgmanager.Event) {
	if !c.inquires(a) {
		return
	}
	if delete(c.inquiries, a.About); ev != nil {
		c.multicast(ev)
	}
}
