package daemon_test

import (
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

func TestLastEventMarksAGracefulLeave(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		left := make(chan bool)
		watch := func(id cluster.NodeID) {
			n := c.Node(id)
			go func() {
				var last wire.Event
				n.Watch(t.Context(), func(ev wire.Event) error { last = ev; return nil })
				left <- last.Left
			}()
			c.Pass(time.Second)
		}
		watch(3)
		if c.Node(3).Leave(); !<-left {
			t.Error("the last event of a graceful leave is not marked")
		}
		watch(2)
		if c.Kill(2); <-left {
			t.Error("a killed cmand claims to have left")
		}
	})
}
