package replica

import "testing"

// TestClaim says whose state and cluster.conf a cluster takes.
func TestClaim(t *testing.T) {
	for name, pair := range map[string][2]Claim{ // the first of each is greater
		"a running cluster's member": {{Live: true, Stateful: true}, {Epoch: 9, Version: 9}},
		"of the latest quorum":       {{Epoch: 5, Version: 1}, {Epoch: 4, Version: 2, Stateful: true, Applied: 9}},
		"with the highest version":   {{Epoch: 5, Version: 2}, {Epoch: 5, Version: 1, Stateful: true, Applied: 9}},
		"whatever was promised":      {{Epoch: 5, Version: 2}, {Epoch: 5, Version: 1, Promised: 7, Stateful: true}},
		"of the latest promised":     {{Epoch: 5, Version: 2, Promised: 6}, {Epoch: 5, Version: 2, Promised: 5, Stateful: true}},
		"that has its storage":       {{Epoch: 5, Version: 2, Applied: 6}, {Epoch: 5, Version: 2, Applied: 7, FabricFenced: true}},
		"that has a manager":         {{Epoch: 5, Version: 2, Stateful: true}, {Epoch: 5, Version: 2}},
		"that has seen most":         {{Epoch: 5, Version: 2, Applied: 7}, {Epoch: 5, Version: 2, Applied: 6}},
		"with the lowest number":     {{}, {Node: 1}},
	} {
		a, b := pair[0], pair[1]
		if a.Compare(b) <= 0 || b.Compare(a) >= 0 || a.Compare(a) != 0 {
			t.Errorf("%s: %+v is not greater than %+v", name, a, b)
		}
		if a.Node, b.Node = 2, 1; a != (Claim{Node: 2}) && a.Compare(b) <= 0 {
			t.Errorf("%s: not with a higher number", name)
		}
	}
}
