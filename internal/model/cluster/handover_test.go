package cluster

import "testing"

func TestLeftover(t *testing.T) {
	migrating, byUser := VM{Running: true, State: "paused", Reason: "migrating"}, VM{Running: true, State: "paused", Reason: "user"}
	for handover, want := range map[Handover][2]Leftover{
		HandoverPending: {ResumeCopy, LeaveCopy},
		HandoverRefused: {ResumeCopy, LeaveCopy},
		HandoverSent:    {EndCopy, EndCopy},
		HandoverDone:    {EndCopy, EndCopy},
		"unknown":       {EndCopy, EndCopy},
	} {
		if got := [2]Leftover{handover.Leftover(migrating), handover.Leftover(byUser)}; got != want {
			t.Errorf("%s: %v; want %v", handover, got, want)
		}
		if handover.Leftover(VM{Running: true, State: "running"}) != LeaveCopy || handover.Leftover(VM{}) != LeaveCopy {
			t.Errorf("%s: a copy that is not paused is touched", handover)
		}
	}
}

func TestCopyThatHasRunAgain(t *testing.T) {
	for reason, want := range map[string]struct {
		told     bool
		leftover Leftover
	}{"migration canceled": {true, PauseCopy}, "unpaused": {true, LeaveCopy}, "booted": {}, "migrated": {}} {
		source := VM{Running: true, State: "running", Reason: reason}
		if told, leftover := HandoverSent.RanAgain(source), HandoverSent.Leftover(source); told != want.told || leftover != want.leftover {
			t.Errorf("%s: RanAgain = %v, Leftover = %v; want %+v", reason, told, leftover, want)
		}
		if HandoverPending.RanAgain(source) || HandoverRefused.Leftover(source) != LeaveCopy {
			t.Errorf("%s: a guest that was never handed over is suspected", reason)
		}
	}
}
