package local

import (
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

func TestRebootGrace(t *testing.T) {
	for _, tt := range []struct {
		events []string // reasons in libvirt's events before the status check
		state  string
		waits  bool
	}{
		{[]string{"destroyed"}, "undefined", true},
		{[]string{""}, "undefined", true}, // the shutdown event precedes the one with the reason
		{nil, "undefined", true},
		{nil, "destroyed", true},
		{[]string{"", "crashed"}, "undefined", false},
		{nil, "crashed", false},
	} {
		c := &Core{checks: newChecks(), now: time.Unix(1000, 0)}
		for _, reason := range tt.events {
			c.noteDestroyed("vm:a", cluster.VM{Reason: reason})
		}
		if got := c.awaitReboot("vm:a", tt.state); got != tt.waits {
			t.Errorf("%q, then %q: waits = %v", tt.events, tt.state, got)
		}
		if c.now = c.now.Add(rebootGrace); c.awaitReboot("vm:a", tt.state) {
			t.Errorf("%q, then %q: still waiting after the grace period", tt.events, tt.state)
		}
	}
}
