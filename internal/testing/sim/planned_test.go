package sim

import "testing"

// TestPlannedStops checks I17.
func TestPlannedStops(t *testing.T) { simulateAll(t, shortened(*seeds/12), NewPlanned) }
