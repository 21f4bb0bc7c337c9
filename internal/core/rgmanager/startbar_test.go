package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// Release 0.12 waits for an added VM that cannot start, and a rolling reboot stores its causes.
func TestBarsInEachProtocol(t *testing.T) {
	for protocol, want := range map[int]struct {
		comesUp bool
		cause   string
	}{
		featureStartBars - 1: {true, "the cluster is locked (clusvcadm -l)"},
		featureStartBars:     {false, "resource groups are locked"},
	} {
		m := members(t, protocol, `<vm name="added"/>`)
		s := m.Services["vm:added"]
		s.Job, s.State, s.Unasked = nil, cluster.Stopped, cluster.NodeIDs{3}
		m.node(3).State = down
		if got := m.comesUp(s); got != want.comesUp {
			t.Errorf("protocol %d: comesUp = %v; want %v", protocol, got, want.comesUp)
		}
		s.Unasked, m.Locked = nil, true
		if got := m.downCause(s); got != want.cause {
			t.Errorf("protocol %d: downCause = %q; want %q", protocol, got, want.cause)
		}
	}
}
