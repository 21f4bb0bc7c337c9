package qdiskd

import "testing"

// A firewall that is loaded later, or a dead BMC of the peer, must not count against a node in every later split.
func TestOldPingLossIsNoFault(t *testing.T) {
	var n networkEvidence
	n.record(nil, true)
	for missed := 1; missed <= 2*recentProbes; missed++ {
		want := missed >= missedPings && missed <= recentProbes
		if got := n.record(nil, false) > 0; got != want {
			t.Errorf("after %d missed pings, fault = %v; want %v", missed, got, want)
		}
	}
}
