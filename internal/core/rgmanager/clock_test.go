package rgmanager

import (
	"strings"
	"testing"
)

// A jump of one clock is logged once and shown in the status. It changes no recorded time.
func TestClockJumpIsReported(t *testing.T) {
	m, view := twoMembers(t, "", `<rm><vm name="a"/></rm>`)
	view()
	const began = 1_800_000_000_000
	now := Time(began)
	for i, step := range []struct {
		ahead Time
		want  string
	}{{0, ""}, {3_600_000, "the clock of node2 is 1h0m0s ahead of"}, {0, "the clock of node2 is synchronized again"}} {
		var notes []Note
		for range 10 {
			m.Clock(1, now)
			notes = append(notes, actionsOf[Note](m.Clock(2, now+step.ahead))...)
			now += 3000
		}
		if i == 0 {
			m.Services["vm:a"].Changed = began
		} else if len(notes) != 1 || !strings.HasPrefix(notes[0].Text, step.want) {
			t.Errorf("a jump to %d is logged as %v; want %q", step.ahead, notes, step.want)
		}
		st := m.Status(1)
		if got := st.Members[1].ClockOffset; got == nil || *got != step.ahead || st.Services[0].LastTransition != began/1000 {
			t.Errorf("after a jump to %d, the status has the offset %v and the transition %d", step.ahead, got, st.Services[0].LastTransition)
		}
	}
	if m.Clock(9, now) != nil || m.offset(&node{}) != nil {
		t.Error("an unknown node has a clock")
	}
}
