package rgmanager

import (
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
)

// clock is what the stamps of a node's messages say of its clock, in
// milliseconds ahead of the manager's time.
type clock struct {
	Base Time // when it was last set against the manager's time
	Last Time // by the latest stamp
	Told Time `json:",omitempty"` // by which the log has it differ from the others; 0: it does not
	// Stamp is the latest stamp itself; 0: unknown.
	Stamp Time `json:",omitempty"`
}

const (
	// trusted is the longest time, in milliseconds, that one node's clock can
	// have pass: about as long as an ordered channel that works is silent.
	trusted = 30_000
	// askew and straight are how far a clock differs from the others', in
	// milliseconds, when that is told, and when it is over.
	askew, straight = 5000, 4000
)

// Clock takes the stamp of a message, at the same place of the order on all
// nodes, and returns what is to be told of it.
//
// The manager has a time of its own: it begins with the first stamp and is moved
// on by what has passed on the sender's clock since that was set against it,
// never backwards. A clock that jumps, by more than can have passed between two
// messages, moves nothing: it is set against the manager's time again. What is
// shown to people is the time of most clocks (Shift).
func (m *Manager) Clock(from cluster.NodeID, at Time) []Action {
	m.actions, m.finds = nil, nil
	n := m.node(from)
	if !m.lists(from) || at <= 0 {
		return nil
	}
	if m.Now == 0 {
		m.Now = at
	}
	if n.Clock == nil {
		n.Clock = &clock{Base: m.commonBase(at - m.Now)}
	}
	m.readStamp(n.Clock, at)
	m.tellClock(from, n.Clock)
	return m.actions
}

// median is how far most clocks are ahead of the manager's time; of two the one
// that is behind counts.
func (m *Manager) median() Time {
	var ahead []Time
	for _, n := range m.Nodes {
		if n.takesPart() && n.Clock != nil {
			ahead = append(ahead, n.Clock.Last)
		}
	}
	if len(ahead) == 0 {
		return m.Shift
	}
	slices.Sort(ahead)
	return ahead[(len(ahead)-1)/2]
}

// tellClock warns of a clock that differs from the others, once for each change.
func (m *Manager) tellClock(id cluster.NodeID, c *clock) {
	off := c.Last - m.Shift
	if !m.node(id).takesPart() || max(off-c.Told, c.Told-off) <= askew && (c.Told == 0 || max(off, -off) > straight) {
		return
	}
	if max(off, -off) <= askew {
		c.Told = 0
		m.note(0, "notice", "the clock of %s is synchronized again", m.nodeName(id))
		return
	}
	c.Told = off
	word := "ahead of"
	if off < 0 {
		word = "behind"
	}
	m.note(0, "warning", "the clock of %s is %s %s the other nodes' clocks", m.nodeName(id),
		(time.Duration(max(off, -off)) * time.Millisecond).Round(100*time.Millisecond), word)
}

// offset is how far a node's clock differs from most, in milliseconds; nil: that
// is not known.
func (m *Manager) offset(n *node) *int64 {
	if !n.takesPart() || n.Clock == nil {
		return nil
	}
	off := n.Clock.Last - m.median()
	return &off
}
