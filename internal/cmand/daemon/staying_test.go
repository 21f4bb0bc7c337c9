package daemon_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// The only other cmand restarts while the leaving node records the last change of its VM.
func TestLeavingNodeHandsOverItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 1)
		defer c.Close()
		c.Adjust = func(_ cluster.NodeID, o *daemon.Options) { o.Channel = slowChannel{o.Channel} }
		c.World.Define("a", 1)
		c.Write(strings.Replace(config(2, 1, `<vm name="a"/>`), "<clusternodes>", `<cman two_node="1" expected_votes="1"/><clusternodes>`, 1), 1, 2)
		c.Start(1, 2)
		c.Pass(time.Minute)
		c.Kill(2)
		written := writeTPM(c, 1)
		c.Node(1).Leave()
		c.Pass(5 * time.Second)
		c.Start(2)
		c.Pass(15 * time.Second)
		wantLeft(t, c, true)
		c.Pass(time.Minute)
		wantTPM(t, c, 2, written)
	})
}

func wantLeft(t *testing.T, c *daemontest.Cluster, want bool) {
	t.Helper()
	if n := c.Node(1); (hasEnded(n) && errors.Is(n.Err, local.ErrLeft)) != want {
		t.Errorf("node 1 has left: %v; want %v", !want, want)
	}
}

// A bad disk on a staying node delays a shutdown for a limited time.
func TestLeavingNodeWaitsForAnotherDisk(t *testing.T) {
	for name, tc := range map[string]struct {
		fault func(*daemontest.Disk)
		limit time.Duration
	}{
		"slow": {func(d *daemontest.Disk) { d.Slow(3 * time.Second) }, 25 * time.Second},
		"full": {func(d *daemontest.Disk) { d.Fill(true) }, 35 * time.Second},
		"hung": {func(d *daemontest.Disk) { d.Hang(true) }, 35 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			disks := disksOf(3)
			onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
				c.Start(1, 2, 3)
				c.Pass(30 * time.Second)
				tc.fault(disks[3])
				writeTPM(c, 1)
				act(t, c, 2, wire.Action{Verb: cluster.Stop, Service: "vm:a"}, cluster.Success)
				c.Node(1).Leave()
				c.Pass(2 * time.Second)
				wantLeft(t, c, false)
				c.Pass(tc.limit - 2*time.Second)
				wantLeft(t, c, true)
				disks[3].Slow(0)
				c.Pass(time.Minute)
			})
		})
	}
}

// The VM of a leaving node does not wait for the full disk of a third node.
func TestLeavingNodeGivesUpItsVMFirst(t *testing.T) {
	disks := disksOf(3)
	onDisks(t, `<vm name="a"/>`, disks, func(t *testing.T, c *daemontest.Cluster) {
		c.Start(1, 2, 3)
		c.Pass(30 * time.Second)
		disks[3].Fill(true)
		written := writeTPM(c, 1)
		c.Node(1).Leave()
		c.Pass(4 * time.Second)
		wantTPM(t, c, 2, written)
		wantLeft(t, c, true)
	})
}
