package cluster

import "testing"

func TestForbids(t *testing.T) {
	for _, tt := range []struct {
		kind NeedKind
		move Move
		want bool
	}{
		{"CPU model", Move{Live: true}, false}, // libvirt's refusal leaves the guest running
		{"CPU model", Move{}, true},
		{"disk", Move{Live: true}, true},
		{"disk", Move{Live: true, Hooks: true}, false},
		{NeedCurrentDisk, Move{Live: true, Hooks: true}, true},
	} {
		if got := tt.move.Forbids(&Problem{Need: Need{Kind: tt.kind}, Severity: Blocker}); got != tt.want {
			t.Errorf("%+v to a node without the %s is forbidden: %v; want %v", tt.move, tt.kind, got, tt.want)
		}
	}
}
