package daemon_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// A loop that stood still is shown for a minute, and logged.
func TestLagIsShown(t *testing.T) {
	var log bytes.Buffer
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		if id == 1 {
			o.Log = slog.New(slog.NewTextHandler(&log, nil))
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		lag := func(want time.Duration) {
			t.Helper()
			m, err := c.Node(1).Membership(t.Context())
			if got := time.Duration(m.LoopLag) * time.Millisecond; err != nil || got != want {
				t.Errorf("lag %v, %v; want %v", got, err, want)
			}
		}
		lag(0)
		until := make(chan struct{})
		go func() {
			time.Sleep(3 * time.Second)
			close(until)
		}()
		c.Node(1).HangLoop(t.Context(), until)
		c.Pass(0)
		lag(3 * time.Second)
		if !strings.Contains(log.String(), `msg="the event loop stalled" for=3s`) {
			t.Errorf("the log says nothing of it")
		}
		c.Pass(50 * time.Second)
		lag(3 * time.Second)
		c.Pass(20 * time.Second)
		lag(0)
	})
}
