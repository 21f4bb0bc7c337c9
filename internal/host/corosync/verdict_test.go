package corosync

import (
	"slices"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// Members with different verdicts from votequorum must deliver the same views and messages.
func TestMembersAgreeOnTheVerdict(t *testing.T) {
	var received [2][]string
	for i, own := range []func(uint64) quorumState{yes, no} {
		announced := 0
		var quorate []bool
		s := &sequencer{local: p(1), announce: func(quorumState) bool { announced++; return true }, out: func(d cluster.Delivery) {
			if received[i] = append(received[i], describe(d)); d.View != nil {
				quorate = append(quorate, d.View.Quorate)
			}
		}}
		for _, seq := range []uint64{4, 8, 12} {
			s.quorum(own(seq))
		}
		for _, ev := range []any{in(p(1), p(2)), online(4, 1, 2), textFrame(2, "early"), verdictFrame(2, yes(4)),
			online(8, 1, 2), // ends before any verdict arrives
			online(12, 1, 2), verdictFrame(1, yes(8)), verdictFrame(2, no(12))} {
			s.event(ev)
		}
		if s.waiting() || announced != 3 || !slices.Equal(slices.Compact(quorate), []bool{true, false}) {
			t.Errorf("member %d announced %d verdicts and delivered %q", i, announced, received[i])
		}
	}
	if !slices.Equal(received[0], received[1]) {
		t.Errorf("the members delivered\n%q\n%q", received[0], received[1])
	}
}

func TestSilenceCountsOnlyObservedTime(t *testing.T) {
	var s silences
	now := time.Now()
	for i, step := range []struct {
		after   time.Duration
		packets uint64
		want    time.Duration
	}{{0, 7, 0}, {1, 7, 1}, {2, 7, 3}, {60, 7, 3}, {1, 8, 0}, {1, 8, 1}} {
		now = now.Add(step.after)
		if got := s.sample(2, step.packets, now, 2); got != step.want {
			t.Errorf("sample %d: silent for %v, want %v", i, got, step.want)
		}
	}
}
