package daemon_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// historyOf is a node's history of a service, in short.
func historyOf(t *testing.T, c *daemontest.Cluster, id cluster.NodeID, service string) []string {
	t.Helper()
	entries, err := c.Node(id).History(t.Context(), service)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, e := range entries {
		if e.Ended < e.Began || e.Began == 0 {
			t.Errorf("%+v has no time", e)
		}
		lines = append(lines, fmt.Sprintf("%s %d-%d %v by %q", e.What, e.From, e.To, e.Result, e.By))
	}
	return lines
}

func TestHistoryIsTheSameOnAllNodesAndOutlivesCmand(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 3}, cluster.Success)
		act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 9}, cluster.InvalidOperation)
		c.Pass(time.Second) // until node 1 has heard of it too
		c.Kill(1)
		c.Start(1)
		c.Pass(20 * time.Second)
		last := ""
		for id := cluster.NodeID(1); id <= 3; id++ {
			got := fmt.Sprint(historyOf(t, c, id, "vm:a"))
			if last != "" && got != last {
				t.Errorf("node %d tells %s, another node %s", id, got, last)
			}
			last = got
		}
		const want = `[start 0-1 Success by "" migrate 1-3 Success by "unknown@node2" migrate 3-9 Invalid operation for resource by "unknown@node2"]`
		if last != want {
			t.Errorf("the history is\n%s\nwant\n%s", last, want)
		}
	})
}

func TestDryRunChangesNothing(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		before := fmt.Sprint(historyOf(t, c, 2, ""))
		answer := act(t, c, 2, wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 3, DryRun: true}, cluster.Success)
		if answer.Owner != 3 || answer.DryRun == nil || len(answer.DryRun.Steps) < 2 || len(answer.DryRun.Candidates) != 3 {
			t.Errorf("the answer is %+v, %+v", answer, answer.DryRun)
		}
		act(t, c, 2, wire.Action{Verb: cluster.Stop, Service: "vm:none", DryRun: true}, cluster.NoService)
		act(t, c, 2, wire.Action{Verb: cluster.Drain, Target: 1, DryRun: true}, cluster.Success)
		c.Pass(time.Minute)
		runs(t, c, "a", 1)
		if after := fmt.Sprint(historyOf(t, c, 2, "")); after != before {
			t.Errorf("the history goes on: %s, before %s", after, before)
		}
	})
}

func TestDrain(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 2, wire.Action{Verb: cluster.Drain, Target: 1}, cluster.Success)
		c.Pass(time.Second)
		if on, starts := c.World.Running("a"); len(on) != 1 || on[0] == 1 || starts != 1 {
			t.Errorf("after a drain of node 1 the machine runs on %v and was started %d times", on, starts)
		}
		act(t, c, 2, wire.Action{Verb: cluster.Undrain, Target: 1}, cluster.Success)
		c.Pass(time.Second)
		runs(t, c, "a", 1)
	})
}

func TestCandidatesAreThoseOfADryRun(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		act(t, c, 1, wire.Action{Verb: cluster.Drain, Target: 3}, cluster.Success)
		all, err := c.Node(2).Candidates(t.Context(), "")
		answer := act(t, c, 2, wire.Action{Verb: cluster.Relocate, Service: "vm:a", DryRun: true}, cluster.Success)
		if err != nil || !slices.Equal(all["vm:a"], answer.DryRun.Candidates) || all["vm:a"][2].Reason != "drained" {
			t.Errorf("%+v, %v; want %+v", all, err, answer.DryRun.Candidates)
		}
		if none, err := c.Node(2).Candidates(t.Context(), "vm:none"); err != nil || len(none) != 0 {
			t.Errorf("of no service: %v, %v", none, err)
		}
	})
}

// A migration is given up by whichever node is asked; its machine stays, and the history
// says who wanted that.
func TestAbortedMigration(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		for _, asked := range []cluster.NodeID{1, 3} {
			if err := c.Node(asked).AbortMigration(t.Context(), "vm:a"); err == nil {
				t.Error("what is not being migrated is aborted")
			}
			c.World.Stall("a")
			ended := make(chan wire.Answer)
			go func() {
				answer, _ := c.Node(2).Act(t.Context(), wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2})
				ended <- answer
			}()
			c.Pass(time.Minute)
			if err := c.Node(asked).AbortMigration(t.Context(), "vm:a"); err != nil {
				t.Errorf("node %d: %v", asked, err)
			}
			if answer := <-ended; answer.Result != cluster.RunsOnOriginal {
				t.Errorf("asked on node %d, the migration ends with %+v", asked, answer)
			}
			c.Pass(time.Second)
			runs(t, c, "a", 1)
			past, err := c.Node(1).History(t.Context(), "vm:a")
			if err != nil || !strings.Contains(past[len(past)-1].Reason, "aborted by unknown@node"+asked.String()) {
				t.Errorf("the history ends with %+v, %v", past[len(past)-1], err)
			}
		}
	})
}
