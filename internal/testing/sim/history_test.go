package sim

import "testing"

// TestHistories checks the invariants with nodes that return with old or diverged state.
func TestHistories(t *testing.T) { simulateAll(t, shortened(*seeds/12), NewHistory) }
