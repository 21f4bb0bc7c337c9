package rgmanager

import "slices"

// pastShift is the value that state.Shift had up to and including a manager time.
type pastShift struct{ Until, Shift Time }

const (
	// shiftTolerance is the change of the median clock, in milliseconds, below which
	// state.Shift stays. It absorbs network latency.
	shiftTolerance = 1000
	// maxPastShifts bounds state.PastShifts. Synchronized clocks add no entries.
	maxPastShifts = 256
	// stampGap is the longest regular interval between two stamps of a node, in milliseconds.
	stampGap = 5000
	// maxDrift is the reciprocal of the highest rate at which a clock is taken to fall behind.
	maxDrift = 200
)

// readStamp advances the manager's time by a node's stamp and updates the node's offset.
//
// Messages that corosync held back during a membership change arrive with old stamps. Unlike
// those of a clock that was set back, they continue the node's regular sequence.
func (m *Manager) readStamp(c *clock, at Time) {
	interval := at - c.Stamp
	regular := c.Stamp != 0 && interval >= 0 && interval <= stampGap
	if passed := at - c.Base - m.Now; passed > 0 && passed <= trusted {
		m.Now += passed
		// An irregular clock may have been set forward, which puts the others behind.
		// A forgotten stamp alone is no sign of that, or the nodes would forget each other's for ever.
		onlyForgotten := c.Stamp == 0 && passed <= stampGap
		if !regular && !onlyForgotten {
			m.forgetStamps()
		}
	}
	offset := at - m.Now
	if regular {
		offset = max(offset, c.Last-interval/maxDrift)
	}
	c.Stamp, c.Last = at, offset
	if distance(offset, c.Base) > trusted {
		c.Base = m.commonBase(offset)
	}
	m.setShift(m.median())
}

// commonBase returns the base for a clock with that offset. Clocks that agree share one
// base, so that the phase of their heartbeats does not appear as an offset.
func (m *Manager) commonBase(offset Time) Time {
	for _, id := range m.nodeIDs() {
		if c := m.node(id).Clock; c != nil && distance(offset, c.Base) <= stampGap {
			return c.Base
		}
	}
	return offset
}

// forgetStamps makes the next stamp of every node count as current.
func (st *state) forgetStamps() {
	for _, n := range st.Nodes {
		if n.Clock != nil {
			n.Clock.Stamp = 0
		}
	}
}

// setShift changes how times are shown from now on. Earlier times keep their value.
func (m *Manager) setShift(shift Time) {
	if distance(shift, m.Shift) <= shiftTolerance {
		return
	}
	past := append(slices.Clone(m.PastShifts), pastShift{m.Now, m.Shift})
	if len(past) > maxPastShifts { // merge the two neighbours that differ least
		least := 0
		for i := range len(past) - 1 {
			if distance(past[i].Shift, past[i+1].Shift) < distance(past[least].Shift, past[least+1].Shift) {
				least = i
			}
		}
		past = slices.Delete(past, least, least+1)
	}
	m.PastShifts, m.Shift = past, shift
	m.Now++ // later records belong to the new shift
}

// shown converts a manager time to what most clocks showed at that time; 0 stays 0.
func (m *Manager) shown(t Time) Time {
	if t == 0 {
		return 0
	}
	for _, p := range m.PastShifts {
		if t <= p.Until {
			return t + p.Shift
		}
	}
	return t + m.Shift
}

func distance(a, b Time) Time { return max(a-b, b-a) }
