package rgmanager

import (
	"strings"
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
func (c dlmTrio) view(ids ...cluster.NodeID) []Action {
	v := View{Online: ids, Quorate: true}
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
		name string
		want bool
	}{{"the timeouts are stored", true}, {"the victim ran release 0.5, and has no stored timeout", false}} {
		c := newDLMTrio(t)
		if c.view(1, 2, 3); !tt.want {
			delete(c.Watchdogs, 3)
		}
		if protected := c.fencingRisk(3) == ""; protected != tt.want {
			t.Errorf("%s: fencingRisk(3) = %q", tt.name, c.fencingRisk(3))
		}
		fences := actionsOf[Fence](c.view(1, 2))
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

func TestWatchdogOfUnseenLockHolder(t *testing.T) {
	earlier, c := newDLMTrio(t), newDLMTrio(t)
	earlier.view(1, 2, 3)
	c.restoreIntent(earlier.Intent(), true)
	c.view(1, 2)
	if why := c.ineffective(c.methods(3)[0], 3, 1); c.selfFence(3) == 0 || !why.IsZero() {
		t.Errorf("the stored watchdog cannot fence node3: %v", why)
	}
}

func TestAddedVMNamesTheAcknowledgement(t *testing.T) {
	c := newDLMTrio(t)
	c.view(1, 2, 3)
	for _, f := range actionsOf[Fence](c.view(1, 2)) {
		c.Step(Fenced{Op: f.Op, Victim: 3})
	}
	c.reconfigure(strings.Replace(c.Config, "</cluster>", `<rm><vm name="a"/></rm></cluster>`, 1))
	if i := c.Status(1).Services[0].Incident; i == nil || !strings.Contains(i.Cause, "fence_ack_manual node3") {
		t.Errorf("incident %+v; want one that names fence_ack_manual", i)
	}
}
