package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestNewQuorumAdoptsStoredSettings(t *testing.T) {
	stored := Intent{Revision: Revision{Epoch: 1, Serial: 1}, Services: map[string]serviceIntent{"vm:a": {Want: wantDisabled}}}
	for coldStart, want := range map[bool]want{false: wantDisabled, true: wantDefault} {
		m, _ := twoMembers(t, "", `<rm><vm name="a"/></rm>`)
		m.Step(View{Online: cluster.NodeIDs{1, 2}, Members: []Member{{Node: 1}, {Node: 2}}, Quorate: true, Intent: stored, ColdStart: coldStart})
		if got := m.Services["vm:a"].Want; got != want {
			t.Errorf("cold start %v: the setting is %q; want %q", coldStart, got, want)
		}
	}
}
