package daemon_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// endsWithin has a daemon leave, and says how long it took to end, and how.
func endsWithin(t *testing.T, c *daemontest.Cluster, n *daemontest.Node, limit time.Duration) error {
	t.Helper()
	began := time.Now()
	n.Leave()
	for time.Since(began) < limit {
		c.Pass(time.Second)
		select {
		case <-n.Ended():
			return n.Err
		default:
		}
	}
	t.Errorf("it has not ended after %v", limit)
	return nil
}

// A host that is shut down gives its machine away as cluster.conf says, and gets it
// back.
func TestShutdownMigrates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		c.World.Define("a", 1)
		text := strings.Replace(config(3, 1, `<vm name="a"/>`), "<rm>", `<rm shutdown_policy="migrate">`, 1)
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Write(text, id)
		}
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		runs(t, c, "a", 1)
		n := c.Node(1)
		n.Shutdown()
		c.Pass(time.Minute)
		select {
		case <-n.Ended():
		default:
			t.Fatal("it has not ended")
		}
		if !errors.Is(n.Err, local.ErrLeft) {
			t.Errorf("Run = %v, want ErrLeft", n.Err)
		}
		runs(t, c, "a", 3)
		c.Start(1)
		c.Pass(time.Minute)
		runs(t, c, "a", 1)
	})
}

// A cmand that came up while libvirtd does not answer has nothing that it could
// stop, and ends all the same.
func TestLeavingWithoutLibvirt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		c.World.Define("a", 2)
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Write(config(3, 1, `<vm name="a"/>`), id)
		}
		c.World.Mute(1, true)
		c.Start(1, 2, 3)
		c.Pass(time.Minute)
		if err := endsWithin(t, c, c.Node(1), 30*time.Second); !errors.Is(err, local.ErrLeft) {
			t.Errorf("Run = %v, want ErrLeft", err)
		}
		runs(t, c, "a", 2)
	})
}

// A ring that carries nothing any more keeps nobody from ending; what runs is
// left alone.
func TestLeavingWithoutRing(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		n := c.Node(1)
		c.World.Break(1, true)
		c.Net.Hang(1, true)
		if err := endsWithin(t, c, n, 120*time.Second+30*time.Second); !errors.Is(err, local.ErrOverdue) {
			t.Errorf("Run = %v, want ErrOverdue", err)
		}
		runs(t, c, "a", 1)
	})
}

// stuck is a hypervisor whose stops do not end before that channel is closed,
// whatever becomes of their caller.
type stuck struct {
	daemon.Hypervisor
	until chan struct{}
}

func (s stuck) Stop(context.Context, conf.Service) error {
	<-s.until
	return errors.New("the connection was lost")
}

// A libvirtd that hangs when the machines are to be stopped has their time-out
// and no more.
func TestLeavingWhenLibvirtHangs(t *testing.T) {
	var hang chan struct{}
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		if id == 1 {
			hang = make(chan struct{})
			o.Hypervisor = stuck{o.Hypervisor, hang}
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		n := c.Node(1)
		if err := endsWithin(t, c, n, 120*time.Second+30*time.Second); !errors.Is(err, local.ErrOverdue) {
			t.Errorf("Run = %v, want ErrOverdue", err)
		}
		runs(t, c, "a", 1)
		close(hang)
	})
}

// A question about the membership takes no order to leave away.
func TestLeavingWhileOneAsks(t *testing.T) {
	for range 10 {
		bubble(t, 1, 1, func(t *testing.T, c *daemontest.Cluster) {
			n, free, answered := c.Node(1), make(chan struct{}), make(chan struct{})
			go n.HangLoop(t.Context(), free)
			time.Sleep(time.Millisecond)
			n.Leave()
			go func() {
				defer close(answered)
				_, _ = n.Membership(t.Context())
			}()
			time.Sleep(time.Millisecond)
			close(free)
			<-answered
			c.Pass(time.Minute)
			select {
			case <-n.Ended():
			default:
				t.Error("it was told to leave, and runs on")
				n.Leave()
			}
		})
	}
}

func TestWatchdogAfterLeaving(t *testing.T) {
	cutOff := func(c *daemontest.Cluster) { c.Net.Part(map[cluster.NodeID]int{1: 1}) }
	for name, tt := range map[string]struct {
		events    func(*daemontest.Cluster)
		permitted bool
	}{
		"in a quorum":    {func(*daemontest.Cluster) {}, true},
		"quorum is lost": {cutOff, false},
		"restarted without quorum": {func(c *daemontest.Cluster) {
			c.Kill(1)
			cutOff(c)
			c.Start(1)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				tt.events(c)
				n := c.Node(1)
				c.Pass(100 * time.Millisecond)
				if err := endsWithin(t, c, n, time.Minute); !errors.Is(err, local.ErrLeft) || n.MayDisarm() != tt.permitted {
					t.Errorf("Run = %v, and MayDisarm = %v", err, n.MayDisarm())
				}
			})
		})
	}
}
