package timing

import (
	"testing"
	"time"
)

// The inequalities are those of README.md.
func TestWitnessInequalities(t *testing.T) {
	for token := time.Second; token <= 120*time.Second; token += 500 * time.Millisecond {
		for _, lease := range []time.Duration{token, token + time.Second, token + 35*time.Second} {
			s := Settings{Nodes: 2, Token: token}
			ring, detection := RingLease(s, lease), token+Derive(s).Consensus
			for name, holds := range map[string]bool{
				"W1": Ended(lease, DeviceTimeout) > lease+DeviceTimeout+(lease+DeviceTimeout)/clockRateError,
				"W2": 4*RingEcho(ring) < ring && ring >= token,
				"W3": detection+ring <= max(lease, detection+token),
				"W4": LoneLease(lease, 0) > StorageRestart && LoneLease(lease, 0) >= lease,
			} {
				if !holds {
					t.Errorf("%s fails with token %v and lease %v", name, token, lease)
				}
			}
		}
	}
}
