package rgmanager

import (
	"strings"
	"testing"
)

func TestRebootOfAPairForetellsTheWait(t *testing.T) {
	for policy, waits := range map[string]bool{``: true, ` stale_state="wait"`: true, ` stale_state="warn"`: false} {
		m, view := twoMembers(t, "", `<cman two_node="1" expected_votes="1"`+policy+`/>`)
		for _, p := range actionsOf[Probe](view()) {
			m.Step(Probed{Op: p.Op, Node: p.On})
		}
		risk := m.absenceRisk(1)
		if risk == "" || strings.Contains(risk, "until node2 is back if it has stored a change") != waits {
			t.Errorf("<cman%s>: the risk is %q; want it to name the wait: %v", policy, risk, waits)
		}
	}
}
