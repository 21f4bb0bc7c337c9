package daemon_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/prereq"
)

const web = "service:web"

// serving runs a test on three nodes with a service.
func serving(t *testing.T, test func(t *testing.T, c *daemontest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Write(config(3, 1, `<service name="web"><ip address="10.0.0.1"/></service>`), id)
			c.Start(id)
		}
		c.Pass(30 * time.Second)
		runs(t, c, web, 1)
		test(t, c)
	})
}

// shows wants a service in a state on all nodes.
func shows(t *testing.T, c *daemontest.Cluster, state cluster.State, flags cluster.Flags, owner cluster.NodeID) {
	t.Helper()
	c.Pass(0) // the others hear the same a moment later
	for id := cluster.NodeID(1); id <= 3; id++ {
		if c.Node(id) == nil { // it is off
			continue
		}
		if s := c.Service(id, web); s.State != state || s.Flags != flags || s.Owner != owner {
			t.Errorf("node %d shows %+v; want %v %v on %d", id, s, state, flags.Names(), owner)
		}
	}
}

func TestServiceMovesAndIsTakenOver(t *testing.T) {
	serving(t, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 2, wire.Action{Verb: cluster.Relocate, Service: web, Target: 3}, cluster.Success)
		runs(t, c, web, 3)
		c.Kill(3)
		c.Pass(5 * time.Second)
		c.Start(3)
		c.Pass(30 * time.Second)
		if ids, starts := c.World.Running(web); !slices.Equal(ids, cluster.NodeIDs{3}) || starts != 2 {
			t.Errorf("after a restart of cmand it runs on %v and was started %d times; want untouched", ids, starts)
		}
		c.PowerOff(3)
		c.Pass(time.Minute)
		shows(t, c, cluster.Started, 0, 1)
		runs(t, c, web, 1)
	})
}

func TestServiceThatFails(t *testing.T) {
	serving(t, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Ail(web, cluster.Health{Detail: "status on script:web returned 1"})
		c.Pass(time.Minute)
		if _, starts := c.World.Running(web); starts != 2 {
			t.Errorf("started %d times; want a restart after its check failed", starts)
		}
		shows(t, c, cluster.Started, 0, 1)

		c.World.Fail("start", web, true)
		act(t, c, 1, wire.Action{Verb: cluster.Restart, Service: web}, cluster.Failure)
		runs(t, c, web) // what was half-started was stopped, on each node
		c.World.Fail("start", web, false)
		act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: web}, cluster.Success)

		c.World.Fail("stop", web, true)
		act(t, c, 2, wire.Action{Verb: cluster.Relocate, Service: web, Target: 2}, cluster.Aborted)
		c.Pass(time.Minute)
		runs(t, c, web, 1)
		shows(t, c, cluster.Failed, 0, 0)
		act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: web}, cluster.Aborted)
		c.World.Fail("stop", web, false)
		act(t, c, 2, wire.Action{Verb: cluster.Disable, Service: web}, cluster.Success)
		act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: web}, cluster.Success)
		runs(t, c, web, 2)
	})
}

func TestPartialServiceConvalesces(t *testing.T) {
	serving(t, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 2, wire.Action{Verb: cluster.Convalesce, Service: web}, cluster.AlreadyRunning)
		c.World.Ail(web, cluster.Health{OK: true, Partial: true})
		c.Pass(time.Minute)
		shows(t, c, cluster.Started, cluster.Partial, 1)
		c.World.Fail("convalesce", web, true)
		act(t, c, 2, wire.Action{Verb: cluster.Convalesce, Service: web}, cluster.Failure)
		shows(t, c, cluster.Started, cluster.Partial, 1)
		c.World.Fail("convalesce", web, false)
		act(t, c, 2, wire.Action{Verb: cluster.Convalesce, Service: web}, cluster.Success)
		shows(t, c, cluster.Started, 0, 1)
		if _, starts := c.World.Running(web); starts != 1 {
			t.Errorf("started %d times; want left alone", starts)
		}
	})
}

func TestServiceWithoutQuorum(t *testing.T) {
	serving(t, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Break(1, true) // else it is stopped with its node
		c.Net.Part(map[cluster.NodeID]int{1: 1, 2: 2, 3: 2})
		c.Pass(3 * time.Second)
		runs(t, c, web)
	})
}

// A node that lost its quorum and cannot stop a service may run it until it is fenced:
// nothing else starts it before.
func TestServiceThatDoesNotStopWithoutQuorum(t *testing.T) {
	serving(t, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Fail("stop", web, true)
		c.World.Break(1, true)
		c.Net.Part(map[cluster.NodeID]int{1: 1, 2: 2, 3: 2})
		c.Pass(10 * time.Minute)
		runs(t, c, web, 1)
		for _, verb := range []cluster.Verb{cluster.Enable, cluster.Relocate, cluster.Restart, cluster.Disable} {
			go c.Node(2).Act(t.Context(), wire.Action{Verb: verb, Service: web, Target: 3})
			c.Pass(time.Minute)
			runs(t, c, web, 1)
		}
		c.World.Break(1, false)
		c.Pass(time.Minute)
		if ids, starts := c.World.Running(web); len(ids) != 1 || ids.Has(1) || starts != 2 {
			t.Errorf("once its node was fenced it runs on %v and was started %d times", ids, starts)
		}
	})
}

// A cluster without machines needs no libvirt.
func TestServicesWithoutLibvirt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.World.Mute(id, true)
			c.Write(config(3, 1, `<service name="web"><ip address="10.0.0.1"/></service>`), id)
			c.Start(id)
		}
		c.Pass(30 * time.Second)
		runs(t, c, web, 1)
		c.PowerOff(1)
		c.Pass(time.Minute)
		runs(t, c, web, 2)
	})
}

// A service may be what starts libvirtd, so it must not wait for it, whichever node formed the cluster.
func TestServiceStartsBeforeLibvirt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.World.Mute(id, true)
			c.Write(config(3, 1, `<vm name="a"/><service name="web"><ip address="10.0.0.1"/></service>`), id)
			c.Start(id)
			c.Pass(time.Second)
		}
		c.Pass(time.Minute)
		runs(t, c, web, 1)
	})
}

// What did not stop when the quorum was lost is stopped later, whatever becomes of
// libvirt, which other services need.
func TestServiceStopsLaterWithoutLibvirt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Write(config(3, 1, `<vm name="a" autostart="0"/><service name="web"><ip address="10.0.0.1"/></service>`), id)
			c.Start(id)
		}
		c.Pass(30 * time.Second)
		runs(t, c, web, 1)
		c.World.Mute(1, true)
		c.World.Fail("stop", web, true)
		c.World.Break(1, true)
		c.Net.Part(map[cluster.NodeID]int{1: 1, 2: 2, 3: 2})
		c.Pass(3 * time.Second)
		runs(t, c, web, 1)
		c.World.Fail("stop", web, false)
		c.Pass(10 * time.Second)
		runs(t, c, web)
	})
}

// TestServiceUnderFaults does what comes to a service at random: agents that fail, or
// start half of it, cmands that die, nodes that lose their power or sight of each
// other. It never runs twice, as the fake sees to; and when all is well again, and an
// administrator has disabled what had failed, it starts.
func TestServiceUnderFaults(t *testing.T) {
	for seed := range prereq.ByTier[uint64](15, 200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			serving(t, func(t *testing.T, c *daemontest.Cluster) { faults(t, c, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func faults(t *testing.T, c *daemontest.Cluster, r *rand.Rand) {
	ask := func(verb cluster.Verb) {
		if n := c.Node(cluster.NodeID(1 + r.IntN(3))); n != nil {
			go n.Act(t.Context(), wire.Action{Verb: verb, Service: web, Target: cluster.NodeID(r.IntN(4))})
		}
	}
	for range 12 {
		id := cluster.NodeID(1 + r.IntN(3))
		switch r.IntN(9) {
		case 0:
			c.World.Fail([]string{"start", "stop", "convalesce"}[r.IntN(3)], web, r.IntN(2) == 0)
		case 1:
			c.World.Ail(web, cluster.Health{Detail: "told to fail"})
		case 2:
			c.World.Ail(web, cluster.Health{OK: true, Partial: true})
		case 3:
			c.Kill(id)
		case 4:
			c.PowerOff(id)
		case 5:
			if c.Node(id) == nil {
				c.Start(id)
			}
		default:
			ask([]cluster.Verb{cluster.Enable, cluster.Relocate, cluster.Restart, cluster.Stop, cluster.Disable, cluster.Convalesce}[r.IntN(6)])
		}
		c.Pass(time.Duration(r.IntN(20_000)) * time.Millisecond)
	}
	for _, action := range []string{"start", "stop", "convalesce"} {
		c.World.Fail(action, web, false)
	}
	c.Pass(3 * time.Minute)
	for id := cluster.NodeID(1); id <= 3; id++ {
		if c.Node(id) == nil {
			c.Start(id)
		}
	}
	c.Pass(3 * time.Minute)
	if s := c.Service(1, web); s.State != cluster.Started {
		act(t, c, 1, wire.Action{Verb: cluster.Disable, Service: web}, cluster.Success)
		act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: web}, cluster.Success)
	}
	c.Pass(time.Minute)
	ids, _ := c.World.Running(web)
	if s := c.Service(1, web); s.State != cluster.Started || len(ids) != 1 || s.Owner != ids[0] {
		t.Errorf("when all is well again it runs on %v, and is shown as %+v", ids, s)
	}
}
