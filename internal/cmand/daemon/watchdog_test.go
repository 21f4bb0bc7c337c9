package daemon_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// guard is a fake watchdog that remembers when it was last fed, and sees what runs.
type guard struct {
	world *daemontest.World
	id    cluster.NodeID
	mu    sync.Mutex
	fed   time.Time
}

func (g *guard) Feed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fed = time.Now()
}

func (g *guard) Running(names []string) ([]int, error) {
	var pids []int
	for i, name := range names {
		if ids, _ := g.world.Running(name); ids.Has(g.id) {
			pids = append(pids, 1000+i)
		}
	}
	return pids, nil
}

func (g *guard) Kill(names []string) ([]int, error) {
	pids, err := g.Running(names)
	for _, name := range names {
		if ids, _ := g.world.Running(name); ids.Has(g.id) {
			g.world.Kill(name)
		}
	}
	return pids, err
}

// unfed is for how long it has had no food.
func (g *guard) unfed() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.fed)
}

// guarded runs a test on three nodes that are guarded, machine "a" on node 1.
func guarded(t *testing.T, test func(t *testing.T, c *daemontest.Cluster, guards map[cluster.NodeID]*guard)) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		guards := map[cluster.NodeID]*guard{}
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
			guards[id] = &guard{world: c.World, id: id}
			o.Watchdog = guards[id]
		}
		c.World.Define("a", 1)
		for id := cluster.NodeID(1); id <= 3; id++ {
			text := config(3, 1, `<vm name="a"/>`)
			c.Write(strings.Replace(text, "<clusternodes>", `<totem token="1000"/><clusternodes>`, 1), id)
			c.Start(id)
		}
		c.Pass(30 * time.Second)
		runs(t, c, "a", 1)
		test(t, c, guards)
	})
}

// isFed wants exactly these nodes to be fed.
func isFed(t *testing.T, guards map[cluster.NodeID]*guard, want ...cluster.NodeID) {
	t.Helper()
	for id, g := range guards {
		if unfed := g.unfed(); (unfed <= 2*time.Second) != slices.Contains(want, id) {
			t.Errorf("node %d was fed %v ago; fed should be %v", id, unfed, want)
		}
	}
}

func TestNodeThatIsWellIsFed(t *testing.T) {
	guarded(t, func(t *testing.T, c *daemontest.Cluster, guards map[cluster.NodeID]*guard) {
		for range 60 {
			isFed(t, guards, 1, 2, 3)
			c.Pass(time.Second)
		}
	})
}

func TestNodeAloneIsFedWhenNothingRuns(t *testing.T) {
	guarded(t, func(t *testing.T, c *daemontest.Cluster, guards map[cluster.NodeID]*guard) {
		c.World.Break(1, true)
		c.World.Mute(1, true) // libvirtd does not answer: nothing can be stopped
		c.Net.Part(map[cluster.NodeID]int{1: 1})
		c.Pass(5 * time.Second)
		runs(t, c, "a", 1)
		isFed(t, guards, 2, 3)
		c.World.Kill("a")
		c.Pass(3 * time.Second)
		isFed(t, guards, 1, 2, 3)
	})
}

// The fake watchdog never acts by itself, as a hung one.
func TestGuardThatHangs(t *testing.T) {
	guarded(t, func(t *testing.T, c *daemontest.Cluster, guards map[cluster.NodeID]*guard) {
		c.World.Break(1, true)
		c.World.Mute(1, true)
		c.Net.Part(map[cluster.NodeID]int{1: 1})
		c.Pass(30 * time.Second) // half of inquorate_timeout
		runs(t, c, "a", 1)
		c.Pass(10 * time.Second)
		runs(t, c, "a")
	})
}

func TestDeafNodeIsNotFed(t *testing.T) {
	guarded(t, func(t *testing.T, c *daemontest.Cluster, guards map[cluster.NodeID]*guard) {
		c.Net.Hang(1, true) // corosync is stopped: its last word was that all are there
		c.Pass(13 * time.Second)
		isFed(t, guards, 2, 3)
		c.Net.Hang(1, false)
		c.Pass(5 * time.Second)
		isFed(t, guards, 1, 2, 3)
	})
}

func TestHungLoopDoesNotFeed(t *testing.T) {
	guarded(t, func(t *testing.T, c *daemontest.Cluster, guards map[cluster.NodeID]*guard) {
		until := make(chan struct{})
		go c.Node(1).HangLoop(t.Context(), until)
		c.Pass(5 * time.Second)
		isFed(t, guards, 2, 3)
		close(until)
		c.Pass(2 * time.Second)
		isFed(t, guards, 1, 2, 3)
		synctest.Wait()
	})
}
