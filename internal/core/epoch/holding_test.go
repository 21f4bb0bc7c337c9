package epoch

import "testing"

// Node 1 could restart alone with a roster that does not list node 2, until it has stored the join.
func TestJoinCountsOnceTheRunningNodeHasStoredIt(t *testing.T) {
	eachPair(t, func(t *testing.T, p pair) {
		for _, stored := range []bool{false, true} {
			v := p.view()
			v.Nodes[0].HasIntent = stored
			tracker := Tracker{Epochs: Epochs{Roster: Roster{Entries: []Entry{{1, Complete}, {2, Joining}}}}}
			tracker.AfterEvent(v)
			want := stored || p.conf.QuorumDisk != nil
			if got := tracker.CountsAsComplete(v, 2); got != want {
				t.Errorf("stored %v: node 2 counts as complete: %v; want %v", stored, got, want)
			}
		}
	})
}
