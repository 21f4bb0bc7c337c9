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
