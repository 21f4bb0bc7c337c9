package sim

import "testing"

// TestReboots checks the invariants while faults hit a reboot between its power-off and its power-on.
func TestReboots(t *testing.T) { simulateAll(t, shortened(*seeds/12), NewReboots) }
