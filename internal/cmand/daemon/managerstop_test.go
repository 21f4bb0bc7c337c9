package daemon_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/testing/daemontest"
)

// managerBubble runs three nodes. `stopped` stands for their files in /run.
func managerBubble(t *testing.T, test func(t *testing.T, c *daemontest.Cluster, stopped *sync.Map)) {
	var stopped sync.Map
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		was, _ := stopped.Load(id)
		o.Self.ManagerStopped = was == true
		o.StoreManagerStop = func(is bool) error { stopped.Store(id, is); return nil }
	}, func(t *testing.T, c *daemontest.Cluster) { test(t, c, &stopped) })
}

func switchManager(t *testing.T, c *daemontest.Cluster, id cluster.NodeID, stop bool) {
	t.Helper()
	if a, err := c.Node(id).SwitchManager(t.Context(), wire.ManagerRequest{Stop: stop}); err != nil || a.Result != cluster.Success {
		t.Errorf("rgmanager on node %d, stop %v: %+v, %v", id, stop, a, err)
	}
}

func wantGuest(t *testing.T, c *daemontest.Cluster, starts int, on ...cluster.NodeID) {
	t.Helper()
	c.Pass(time.Minute)
	if got, n := c.World.Running("a"); !slices.Equal(got, on) || n != starts {
		t.Errorf("the guest runs on %v after %d starts; want %v and %d", got, n, on, starts)
	}
}

func TestManagerStopEmptiesTheNodeAndKeepsItsVote(t *testing.T) {
	managerBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *sync.Map) {
		var wg sync.WaitGroup
		wg.Go(func() { switchManager(t, c, 1, true) })
		wg.Go(func() { switchManager(t, c, 3, true) })
		wg.Wait()
		wantGuest(t, c, 1, 2)
		if st, _ := c.Node(1).Status(t.Context()); !st.Quorate || !st.Member(1).ManagerStopped || st.Member(1).Drained {
			t.Errorf("the status is %+v", st)
		}
		switchManager(t, c, 1, false)
		wantGuest(t, c, 1, 1)
	})
}

func TestLastManagerStopsTheGuests(t *testing.T) {
	managerBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *sync.Map) {
		for _, id := range []cluster.NodeID{2, 3, 1} {
			switchManager(t, c, id, true)
		}
		wantGuest(t, c, 1)
		switchManager(t, c, 3, false)
		wantGuest(t, c, 2, 3)
	})
}

func TestManagerAndDrainDoNotEndEachOther(t *testing.T) {
	for _, undrainFirst := range []bool{false, true} {
		managerBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *sync.Map) {
			act(t, c, 3, wire.Action{Verb: cluster.Drain, Target: 3}, cluster.Success)
			act(t, c, 2, wire.Action{Verb: cluster.Drain, Target: 1}, cluster.Success)
			switchManager(t, c, 1, true)
			ends := []func(){
				func() { switchManager(t, c, 1, false) },
				func() { act(t, c, 2, wire.Action{Verb: cluster.Undrain, Target: 1}, cluster.Success) },
			}
			if undrainFirst {
				slices.Reverse(ends)
			}
			ends[0]()
			wantGuest(t, c, 1, 2)
			ends[1]()
			wantGuest(t, c, 1, 1)
		})
	}
}

func TestManagerStopOutlastsCmandButNoReboot(t *testing.T) {
	managerBubble(t, func(t *testing.T, c *daemontest.Cluster, stopped *sync.Map) {
		switchManager(t, c, 3, true)
		switchManager(t, c, 1, true)
		c.Kill(1)
		c.Start(1)
		wantGuest(t, c, 1, 2)
		c.Node(1).Leave()
		c.Pass(time.Minute)
		c.Start(1)
		wantGuest(t, c, 1, 2)
		c.Node(1).Shutdown()
		c.Pass(time.Minute)
		stopped.Clear()
		c.Start(1)
		wantGuest(t, c, 1, 1)
	})
}

func TestManagerStopLeavesAFrozenGuest(t *testing.T) {
	managerBubble(t, func(t *testing.T, c *daemontest.Cluster, _ *sync.Map) {
		act(t, c, 2, wire.Action{Verb: cluster.Freeze, Service: "vm:a"}, cluster.Success)
		if a, _ := c.Node(1).SwitchManager(t.Context(), wire.ManagerRequest{Stop: true}); a.Result != cluster.Failure || !strings.Contains(a.Problem, "frozen") {
			t.Errorf("the stop: %+v; want the frozen guest named", a)
		}
		wantGuest(t, c, 1, 1)
	})
}

// answersStopped is a host whose cmand is stopped.
type answersStopped struct{ daemon.Inquirer }

func (answersStopped) Ask(context.Context, *conf.Config, cluster.NodeID) rgmanager.Finding {
	return rgmanager.FindingGuests
}

func TestAddedVMAsksAHostWithoutCmand(t *testing.T) {
	bubbleWith(t, 3, 2, func(_ cluster.NodeID, o *daemon.Options) {
		o.Inquirer = answersStopped{o.Inquirer}
		o.AbsentGuests = func(context.Context, *conf.Config, cluster.NodeID) ([]domxml.Domain, []string, error) {
			return nil, []string{"there"}, nil
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Define("new", 1)
		c.World.Define("there", 1)
		c.Node(3).Leave()
		c.Pass(time.Minute)
		push(t, c, 1, 2, vmA+`<vm name="new"/><vm name="there"/>`)
		c.Pass(20 * time.Second)
		if s := c.Service(1, "vm:new"); s.State != cluster.Started {
			t.Errorf("the VM that the host lacks is %v; want it started", s.State)
		}
		c.Pass(2 * time.Minute)
		s := c.Service(1, "vm:there")
		if s.State == cluster.Started || s.Incident == nil || !strings.Contains(s.Incident.Describe(s.Name), "node3 answers") {
			t.Errorf("the VM that the host runs is %v, with the incident %+v", s.State, s.Incident)
		}
	})
}
