package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// Each member looks at itself, all at a time; who hangs, cannot or is not there is
// named.
func TestExamine(t *testing.T) {
	look := func(id cluster.NodeID) func(context.Context) (cluster.Examination, error) {
		return func(context.Context) (cluster.Examination, error) {
			time.Sleep(10 * time.Second)
			switch id {
			case 3:
				return cluster.Examination{}, errors.New("no doctor")
			case 4:
				time.Sleep(time.Hour) // heeding nothing
			}
			return cluster.Examination{Node: fmt.Sprintf("node%d", id), Findings: []cluster.Finding{{Text: "x"}}}, nil
		}
	}
	bubbleWith(t, 5, 2, func(id cluster.NodeID, o *daemon.Options) { o.Examine = look(id) }, func(t *testing.T, c *daemontest.Cluster) {
		c.PowerOff(5)
		c.Pass(time.Minute)
		done := make(chan wire.ExamineAnswer)
		began := time.Now()
		go func() {
			a, err := c.Node(1).Examine(t.Context())
			if err != nil {
				t.Error(err)
			}
			done <- a
		}()
		c.Pass(time.Second)
		second, err := c.Node(1).Examine(t.Context())
		if err != nil || len(second.Nodes) != 0 || !strings.Contains(fmt.Sprint(second.Silent), "cmand doctor is already running") {
			t.Errorf("two at once: %+v, %v", second, err)
		}
		a := <-done
		if took := time.Since(began); took > 100*time.Second {
			t.Errorf("it took %v", took)
		}
		if len(a.Nodes) != 2 || a.Nodes[0].Node != "node1" || a.Nodes[1].Node != "node2" || len(a.Nodes[1].Findings) != 1 {
			t.Errorf("found %+v", a.Nodes)
		}
		if got, want := fmt.Sprint(a.Silent), "[{node3 no doctor} {node4 the node did not answer in time} {node5 the node is not a member}]"; got != want {
			t.Errorf("silent are %v; want %v", got, want)
		}
		c.Pass(2 * time.Hour)
	})
}
