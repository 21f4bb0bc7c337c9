package daemon

import (
	"slices"
	"time"
)

const (
	// lagTime is how far back the lag is remembered, in lagSlots parts.
	lagTime  = time.Minute
	lagSlots = 6
	// lagWarn is how much of it the log hears of.
	lagWarn = 2 * time.Second
)

// lag is how long the loop was late for what was waiting: each turn that it
// took, and by how much a timer was overdue. The loop's.
type lag struct {
	slots [lagSlots]time.Duration // the longest of a part of a minute
	since time.Time               // when the first slot began
}

// add notes that the loop was late.
func (l *lag) add(now time.Time, late time.Duration) {
	l.turn(now)
	l.slots[0] = max(l.slots[0], late)
}

// longest is the longest of the last minute.
func (l *lag) longest(now time.Time) time.Duration {
	l.turn(now)
	return slices.Max(l.slots[:])
}

// turn makes room for a new part when the first is over.
func (l *lag) turn(now time.Time) {
	passed := int(now.Sub(l.since) / (lagTime / lagSlots))
	switch {
	case passed <= 0:
		return
	case passed >= lagSlots:
		*l = lag{}
	default:
		copy(l.slots[passed:], l.slots[:lagSlots-passed])
		clear(l.slots[:passed])
	}
	l.since = now
}
