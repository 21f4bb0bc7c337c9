package clock

import "slices"

// pastShift is an earlier value of Shared.Shift, the offset of the median clock from cluster time. It applies
// up to and including the cluster time Until.
type pastShift struct{ Until, Shift Time }

const (
	// shiftTolerance is the largest change of the median clock that leaves Shared.Shift unchanged, in
	// milliseconds. The tolerance absorbs network latency.
	shiftTolerance = 1000
	// maxPastShifts limits Shared.PastShifts. Synchronized clocks add no entries.
	maxPastShifts = 256
	// A clock's skew is logged when it differs from the last logged value by more than `skewed`, or when a
	// skewed clock is back within `synchronized` of the median clock. Both are in milliseconds.
	skewed, synchronized = 5000, 4000
)

// median returns how far the median of the members' clocks is ahead of cluster time. With an even number of
// clocks, it uses the earlier of the two middle ones.
func (s *Shared) median(members []*Node) Time {
	if len(members) == 0 {
		return s.Shift
	}
	offsets := make([]Time, len(members))
	for i, n := range members {
		offsets[i] = n.Last
	}
	slices.Sort(offsets)
	return offsets[(len(offsets)-1)/2]
}

// setShift updates Shared.Shift, unless the change is within shiftTolerance. The old value is kept in
// PastShifts, so that Shown still returns the same result for earlier times.
func (s *Shared) setShift(shift Time) {
	if distance(shift, s.Shift) <= shiftTolerance {
		return
	}
	past := append(slices.Clone(s.PastShifts), pastShift{s.Now, s.Shift})
	if len(past) > maxPastShifts { // merge the two adjacent entries whose shifts differ least
		least := 0
		for i := range len(past) - 1 {
			if distance(past[i].Shift, past[i+1].Shift) < distance(past[least].Shift, past[least+1].Shift) {
				least = i
			}
		}
		past = slices.Delete(past, least, least+1)
	}
	s.PastShifts, s.Shift = past, shift
	s.Now++ // times recorded from here on must use the new shift
}

// Shown converts a cluster time to what the median clock showed at that time. It returns 0 if t is 0.
func (s *Shared) Shown(t Time) Time {
	if t == 0 {
		return 0
	}
	for _, p := range s.PastShifts {
		if t <= p.Until {
			return t + p.Shift
		}
	}
	return t + s.Shift
}

// Skew returns how far a clock is ahead of the median clock of the members.
func (s *Shared) Skew(n *Node, members []*Node) Time { return n.Last - s.median(members) }

// NewSkew returns the skew of a clock and true if the skew has changed enough to be logged. It reports each
// change only once. A skew of 0 with changed set means that the clock is synchronized again.
func (s *Shared) NewSkew(n *Node) (skew Time, changed bool) {
	skew = n.Last - s.Shift
	recovered := n.LoggedSkew != 0 && distance(skew, 0) <= synchronized
	if distance(skew, n.LoggedSkew) <= skewed && !recovered {
		return 0, false
	}
	if distance(skew, 0) <= skewed {
		skew = 0
	}
	n.LoggedSkew = skew
	return skew, true
}
