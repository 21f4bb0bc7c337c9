package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// dlmTrio is a cluster whose nodes run DLM, and have the watchdog as their only fence method.
type dlmTrio struct{ *Manager }

func newDLMTrio(t *testing.T) dlmTrio {
	const fence = `<fence><method name="self"><device name="self"/></method></fence>`
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1">` + fence +
		`</clusternode><clusternode name="node2" nodeid="2">` + fence + `</clusternode><clusternode name="node3" nodeid="3">` + fence +
		`</clusternode></clusternodes><fencedevices><fencedevice name="self" agent="fence_watchdog"/></fencedevices></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	return dlmTrio{m}
}

// view installs a quorate view, in which the new members report DLM.
func (c dlmTrio) view(protocol int, ids ...cluster.NodeID) []Action {
	v := View{Online: ids, Quorate: true, Protocol: protocol}
	for _, id := range ids {
		v.Members = append(v.Members, Member{Node: id, Incarnation: c.Incarnation(id), Watchdog: 10_000})
	}
	actions := c.Step(v)
	for _, p := range actionsOf[Probe](actions) {
		c.Step(Probed{Op: p.Op, Node: p.On, Storage: cluster.Storage{State: cluster.StorageReady, DLM: true}})
	}
	return actions
}

func TestWatchdogReleasesLocks(t *testing.T) {
	for _, tt := range []struct {
		name   string
		before []int // the protocols of the views with node3
		after  int
		want   bool
	}{
		{"all nodes are current", []int{13}, 13, true},
		{"the upgrade has ended", []int{12, 13}, 13, true},
		{"a survivor runs release 0.5", []int{12}, 12, false},
		{"only the victim runs release 0.5", []int{12}, 13, false},
		{"the victim was downgraded", []int{13, 12}, 13, false},
	} {
		c := newDLMTrio(t)
		for _, protocol := range tt.before {
			c.view(protocol, 1, 2, 3)
		}
		if protected := c.fencingRisk(3) == ""; protected != tt.want {
			t.Errorf("%s: fencingRisk(3) = %q", tt.name, c.fencingRisk(3))
		}
		fences := actionsOf[Fence](c.view(tt.after, 1, 2))
		if c.LockHolder(3) != HolderPending {
			t.Errorf("%s: DLM need not wait for the watchdog", tt.name)
		}
		for _, f := range fences {
			if f.SelfFence > 0 {
				c.Step(Fenced{Op: f.Op, Victim: 3})
			}
		}
		if released := c.LockHolder(3) == HolderReleased; released != tt.want {
			t.Errorf("%s: locks released: %v; want %v", tt.name, released, tt.want)
		}
	}
}

// A quorum that has never seen the victim knows from the stored timeouts whether its watchdog covers its locks.
func TestWatchdogOfUnseenLockHolder(t *testing.T) {
	for protocol, want := range map[int]bool{12: false, 13: true} {
		earlier, c := newDLMTrio(t), newDLMTrio(t)
		earlier.view(protocol, 1, 2, 3)
		c.restoreIntent(earlier.Intent(), true)
		c.view(13, 1, 2)
		if usable := c.selfFence(c.node(3)) > 0 && c.ineffective(c.methods(3)[0], 3, 1).IsZero(); usable != want {
			t.Errorf("stored with protocol %d: the watchdog can fence node3: %v; want %v", protocol, usable, want)
		}
	}
}
