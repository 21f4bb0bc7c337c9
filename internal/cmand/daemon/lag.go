package daemon

import (
	"slices"
	"time"
)

const (
	// lagTime is how long a delay is remembered. It is divided into lagSlots intervals.
	lagTime  = time.Minute
	lagSlots = 6
	// lagWarn is the shortest delay that is logged.
	lagWarn = 2 * time.Second
)

// lag tracks the delays of the event loop: the duration of each iteration, plus the time by which its timer
// was overdue. Only the event loop accesses it.
type lag struct {
	slots [lagSlots]time.Duration // the longest delay of each interval, the newest first
	since time.Time               // start of the newest interval
}

// add records a delay.
func (l *lag) add(now time.Time, late time.Duration) {
	l.turn(now)
	l.slots[0] = max(l.slots[0], late)
}

// longest returns the longest delay within lagTime.
func (l *lag) longest(now time.Time) time.Duration {
	l.turn(now)
	return slices.Max(l.slots[:])
}

// turn starts a new interval if the newest one has ended.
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
