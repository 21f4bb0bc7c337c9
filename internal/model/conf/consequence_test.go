package conf

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestServiceOfAnUnfencedNodeMayStillBeRunning(t *testing.T) {
	st := cluster.Status{Members: []cluster.Member{{Name: "node2", ID: 2}}, Services: []cluster.Service{{Name: "vm:a", State: cluster.Recoverable, LastOwner: 2}}}
	if got := Consequences(&Config{}, st)(Change{Service: "vm:a", Effect: Removed}); got != "may still be running on node2" {
		t.Errorf("the preview says %q", got)
	}
}

func TestUpdateNamesEveryStart(t *testing.T) {
	after := &Config{Services: []Service{{Type: "vm", Name: "off", VM: &VM{}}, {Type: "vm", Name: "frozen", VM: &VM{}}, {Type: "vm", Name: "disabled", VM: &VM{}}}}
	st := cluster.Status{Services: []cluster.Service{{Name: "vm:off", State: cluster.Stopped}, {Name: "vm:removed", State: cluster.Stopped},
		{Name: "vm:frozen", State: cluster.Stopped, Flags: cluster.Frozen}, {Name: "vm:disabled", State: cluster.Disabled}}}
	got := Describe([]Change{{Subject: "node n3", Text: "added"}}, after, st)
	if want := []string{"node n3 added", "vm:off is stopped (WILL BE STARTED; to keep it off, disable it)"}; !slices.Equal(got, want) {
		t.Errorf("Describe = %q; want %q", got, want)
	}
	if st.Manager.Locked = true; len(Starts(after, st)) > 0 {
		t.Errorf("a locked cluster starts %v", Starts(after, st))
	}
}

func TestInterruptsAgreesWithThePreview(t *testing.T) {
	for _, now := range []cluster.Service{{State: cluster.Started, Owner: 1}, {State: cluster.Started, Owner: 1, Flags: cluster.Frozen}, {State: cluster.Disabled}, {State: cluster.Recoverable, LastOwner: 1}} {
		now.Name = "vm:a"
		st := cluster.Status{Members: []cluster.Member{{Name: "node1", ID: 1}}, Services: []cluster.Service{now}}
		for _, effect := range []Effect{Added, Removed, Resumed, Immediate, NextStart, NextMigration, Parts, Whole} {
			c := Change{Service: now.Name, Effect: effect}
			text := Consequences(&Config{}, st)(c)
			if want := strings.Contains(text, "STOPPED") || strings.Contains(text, "RESTARTED"); c.Interrupts(now) != want {
				t.Errorf("Interrupts = %v for %q", !want, text)
			}
		}
	}
}
