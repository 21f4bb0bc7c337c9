package sim

import "testing"

// TestFaults checks the invariants with late, failing and hanging storage.
func TestFaults(t *testing.T) { simulateAll(t, shortened(*seeds/4), NewFaults) }

// TestPredictions compares dry runs, the protection report and the status with what then happens.
func TestPredictions(t *testing.T) { simulateAll(t, shortened(*seeds/12), NewPredictions) }
