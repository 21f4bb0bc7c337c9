package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

func config(nodes, version int, rm string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<cluster name="c" config_version="%d"><clusternodes>`, version)
	for i := 1; i <= nodes; i++ {
		fmt.Fprintf(&b, `<clusternode name="node%d" nodeid="%d"/>`, i, i)
	}
	fmt.Fprintf(&b, `</clusternodes><rm>%s</rm></cluster>`, rm)
	return b.String()
}

// bubble runs a test on a cluster of n nodes where votes make a quorum, all up
// and settled. Machine "a" is defined on node 1 alone.
func bubble(t *testing.T, n, votes int, test func(t *testing.T, c *daemontest.Cluster)) {
	bubbleWith(t, n, votes, nil, test)
}

// bubbleWith is bubble with daemons that work with something else, too.
func bubbleWith(t *testing.T, n, votes int, adjust func(cluster.NodeID, *daemon.Options), test func(t *testing.T, c *daemontest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, votes)
		c.Adjust = adjust
		defer c.Close()
		c.World.Define("a", 1)
		for id := cluster.NodeID(1); id <= cluster.NodeID(n); id++ {
			c.Write(config(n, 1, `<vm name="a"/>`), id)
			c.Start(id)
		}
		c.Pass(30 * time.Second)
		test(t, c)
	})
}

func runs(t *testing.T, c *daemontest.Cluster, name string, want ...cluster.NodeID) {
	t.Helper()
	if got, _ := c.World.Running(name); !slices.Equal(got, want) {
		t.Errorf("machine %s runs on %v, want %v", name, got, want)
	}
}

func act(t *testing.T, c *daemontest.Cluster, id cluster.NodeID, a wire.Action, want cluster.Result) wire.Answer {
	t.Helper()
	got, err := c.Node(id).Act(t.Context(), a)
	if err != nil || got.Result != want {
		t.Errorf("node %d: %v = %v, %v; want %v", id, a, got.Result, err, want)
	}
	return got
}

func TestAllNodesShowTheSame(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		runs(t, c, "a", 1)
		act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 3}, cluster.Success)
		c.Pass(time.Second)
		runs(t, c, "a", 3)
		for id := cluster.NodeID(1); id <= 3; id++ {
			if s := c.Service(id, "vm:a"); s.State != cluster.Started || s.Owner != 3 || s.LastOwner != 1 {
				t.Errorf("node %d shows %+v", id, s)
			}
		}
	})
}

func TestDaemonRestartIsNoOutage(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Kill(1)
		c.Pass(5 * time.Second)
		runs(t, c, "a", 1)
		c.Start(1)
		c.Pass(5 * time.Second)
		if ids, starts := c.World.Running("a"); len(ids) != 1 || starts != 1 {
			t.Errorf("after a restart of cmand the machine runs on %v and was started %d times; want once, untouched", ids, starts)
		}
		if s := c.Service(2, "vm:a"); s.State != cluster.Started || s.Owner != 1 || s.Restarts != 0 {
			t.Errorf("shown as %+v", s)
		}
	})
}

func TestDaemonThatStaysAwayCostsItsNode(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Kill(1)
		c.Pass(30 * time.Second)
		runs(t, c, "a", 2)
	})
}

// A switch says that it has cut the power, and the node is in the ring.
func TestLyingSwitchIsNotBelieved(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Lie(1, true)
		c.Kill(1)
		c.Pass(3 * time.Minute)
		runs(t, c, "a", 1)
		st, err := c.Node(2).Status(t.Context())
		if err != nil || len(st.Fencing) != 1 || !strings.Contains(st.Fencing[0].LastError, "still a cluster member") {
			t.Errorf("status shows %+v, %v; want what speaks against the switch", st.Fencing, err)
		}
		c.World.Lie(1, false)
		c.Pass(time.Minute)
		runs(t, c, "a", 2)
	})
}

// A node that cannot store its epoch steps aside, and the status says so.
func TestEpochThatCannotBeWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Write(config(3, 1, ""), id)
		}
		blocked := filepath.Join(filepath.Dir(c.ConfigFile(1)), "1", "claim.json", "x") // a folder in the place of the file
		if err := os.MkdirAll(blocked, 0o755); err != nil {
			t.Fatal(err)
		}
		c.Start(1, 2, 3)
		one := c.Node(1)
		c.Pass(3 * time.Minute)
		st, err := c.Node(2).Status(t.Context())
		if one.Err != nil || err != nil || !st.Quorate || !strings.Contains(st.Member(1).Problem, "cannot write its system disk") {
			t.Errorf("node 1 has ended with %v; node 2 shows %+v, %v", one.Err, st, err)
		}
	})
}

func TestNothingStartsBeforeTheFence(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Break(1, true)
		c.Net.Part(map[cluster.NodeID]int{1: 1})
		c.Pass(time.Second)
		st, err := c.Node(2).Status(t.Context())
		if err != nil || len(st.Fencing) != 1 || st.Fencing[0].Node != 1 {
			t.Fatalf("status shows no fencing: %+v, %v", st, err)
		}
		if s := c.Service(2, "vm:a"); s.State == cluster.Started {
			t.Errorf("a machine on a lost node is shown as %+v", s)
		}
		act(t, c, 2, wire.Action{Verb: cluster.Enable, Service: "vm:a"}, cluster.FencePending)
		if err := c.Node(2).AckFence(t.Context(), "nosuch"); !errors.Is(err, &wire.Refusal{Code: wire.UnknownNode}) {
			t.Errorf("AckFence of an unknown node: %v", err)
		}
		if err := c.Node(2).AckFence(t.Context(), "node3"); !errors.Is(err, &wire.Refusal{Code: wire.NotWaiting}) {
			t.Errorf("AckFence of a healthy node: %v", err)
		}
		c.Pass(time.Minute)
		runs(t, c, "a") // the minority has stopped it, the majority may not start it
		c.PowerOff(1)
		if err := c.Node(2).AckFence(t.Context(), "NODE1"); err != nil {
			t.Errorf("AckFence: %v", err)
		}
		c.Pass(5 * time.Second)
		runs(t, c, "a", 2)
	})
}

func TestMinorityStopsAndComesBack(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Break(1, true)
		c.Net.Part(map[cluster.NodeID]int{1: 1})
		c.Pass(time.Second)
		runs(t, c, "a")
		act(t, c, 1, wire.Action{Verb: cluster.Enable, Service: "vm:a"}, cluster.NoQuorum)
		c.Net.Part(nil)
		c.Pass(30 * time.Second)
		if ids, _ := c.World.Running("a"); len(ids) != 1 {
			t.Errorf("after the partition the machine runs on %v", ids)
		}
		for id := cluster.NodeID(1); id <= 3; id++ {
			if st, _ := c.Node(id).Status(t.Context()); len(st.Fencing) != 0 || !st.Quorate {
				t.Errorf("node %d: %+v", id, st)
			}
		}
	})
}

func TestMachineThatDiesIsRestarted(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Kill("a")
		c.Pass(5 * time.Second)
		if s := c.Service(2, "vm:a"); s.State != cluster.Started || s.Restarts != 1 {
			t.Errorf("shown as %+v", s)
		}
		runs(t, c, "a", 1)
	})
}

func TestSilentHypervisorIsNotADeadMachine(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Mute(1, true)
		c.Pass(5 * time.Minute)
		if s := c.Service(2, "vm:a"); s.State != cluster.Started || s.Owner != 1 {
			t.Errorf("shown as %+v", s)
		}
		if _, starts := c.World.Running("a"); starts != 1 {
			t.Errorf("started %d times", starts)
		}
	})
}

// lockedVM is a libvirtd that holds machine "a" locked: a list of all waits for it, as does
// what is asked about it.
type lockedVM struct {
	daemon.Hypervisor
	on *atomic.Bool
}

func (h lockedVM) List(ctx context.Context) ([]cluster.VM, error) {
	if h.on.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return h.Hypervisor.List(ctx)
}

func (h lockedVM) VM(ctx context.Context, name string) (cluster.VM, bool, error) {
	if h.on.Load() && name == "a" {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		<-ctx.Done()
		return cluster.VM{}, false, ctx.Err()
	}
	return h.Hypervisor.VM(ctx, name)
}

func (h lockedVM) Check(ctx context.Context, svc conf.Service, deep bool) (cluster.Health, error) {
	if h.on.Load() && svc.Name == "a" {
		return cluster.Health{}, context.DeadlineExceeded
	}
	return h.Hypervisor.Check(ctx, svc, deep)
}

// A cmand that is started while one machine's disk hangs takes part, and looks after the others.
func TestOneMachineCannotBeTold(t *testing.T) {
	var locked atomic.Bool
	adjust := func(id cluster.NodeID, o *daemon.Options) {
		if id == 1 {
			o.Hypervisor = lockedVM{o.Hypervisor, &locked}
		}
	}
	bubbleWith(t, 2, 1, adjust, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Define("b", 1)
		if a, err := c.Node(1).Update(t.Context(), "", "", []byte(config(2, 2, `<vm name="a"/><vm name="b"/>`))); err != nil {
			t.Fatal(a, err)
		}
		c.Pass(10 * time.Second)
		locked.Store(true)
		c.Kill(1)
		c.Start(1)
		c.Pass(time.Minute)
		act(t, c, 1, wire.Action{Verb: cluster.Relocate, Service: "vm:b", Target: 1}, cluster.Success)
		c.World.Kill("b")
		c.Pass(time.Minute)
		runs(t, c, "b", 1)
		locked.Store(false)
		c.Pass(time.Minute)
		if ids, starts := c.World.Running("a"); len(ids) != 1 || starts != 1 {
			t.Errorf("the machine that was locked runs on %v, and was started %d times", ids, starts)
		}
	})
}

func TestLeavingHandsServicesOver(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		n := c.Node(1)
		n.Leave()
		c.Pass(20 * time.Second)
		if !errors.Is(n.Err, local.ErrLeft) {
			t.Errorf("Run = %v, want ErrLeft", n.Err)
		}
		runs(t, c, "a", 2)
		c.Pass(time.Minute)
		if st, _ := c.Node(2).Status(t.Context()); len(st.Fencing) != 0 {
			t.Errorf("a node that left in good order is fenced: %+v", st.Fencing)
		}
	})
}

func TestLostChannelEndsTheMachines(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		n := c.Node(1)
		c.Net.Leave(1, cluster.NodeDown)
		c.Pass(500 * time.Millisecond)
		runs(t, c, "a")
		if n.Err == nil || !strings.Contains(n.Err.Error(), "left the fake network") {
			t.Errorf("Run = %v", n.Err)
		}
	})
}

func TestDefinitionSurvivesTheClustersDeath(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		c.PowerOff(1)
		c.PowerOff(2)
		c.Start(2) // which never had the machine
		c.Pass(time.Minute)
		runs(t, c, "a", 2)
	})
}

func TestUpdateReachesAllOrNone(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		push := func(text string) wire.UpdateAnswer {
			t.Helper()
			a, err := c.Node(1).Update(t.Context(), "", "new.conf", []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			return a
		}
		same := func(want string) {
			t.Helper()
			for id := cluster.NodeID(1); id <= 2; id++ {
				if got, err := os.ReadFile(c.ConfigFile(id)); err != nil || string(got) != want {
					t.Errorf("node %d has %q, %v; want %q", id, got, err, want)
				}
			}
		}
		two := config(2, 2, `<vm name="a"/><vm name="b"/>`)
		if a := push(two); a.Problem != "" || a.From != 1 || a.To != 2 {
			t.Errorf("update = %+v", a)
		}
		same(two)
		for _, text := range []string{two, config(2, 1, "")} {
			if a := push(text); !strings.Contains(a.Problem, "greater version number") {
				t.Errorf("an update that is not newer = %+v", a)
			}
		}
		disk := strings.Replace(config(2, 3, ""), "<clusternodes>", `<quorumd votes="1"/><clusternodes>`, 1)
		if a := push(disk); len(a.Faults) != 1 || !strings.Contains(a.Faults[0], "quorumd has neither label nor device") {
			t.Errorf("a file with a quorum disk = %+v", a)
		}
		if a := push(config(2, 2147483647, "")); len(a.Faults) != 1 || !strings.Contains(a.Faults[0], "too high to allow further updates") {
			t.Errorf("a version above which there is none = %+v", a)
		}
		if a := push("<cluster"); len(a.Faults) == 0 || !strings.HasPrefix(a.Faults[0], "new.conf:1:") {
			t.Errorf("a broken file = %+v", a)
		}
		same(two)

		// Node 2 cannot store it: nobody takes it.
		if err := os.MkdirAll(c.ConfigFile(2)+"-update/in the way", 0o700); err != nil {
			t.Fatal(err)
		}
		if a := push(config(2, 3, `<vm name="b"/>`)); a.Problem == "" || len(a.Nodes) != 1 || a.Nodes[0].Node != "node2" {
			t.Errorf("an update that node 2 cannot store = %+v", a)
		}
		same(two)
		if err := os.RemoveAll(c.ConfigFile(2) + "-update"); err != nil {
			t.Fatal(err)
		}

		// Node 2 is away, and catches up.
		c.PowerOff(2)
		c.Pass(5 * time.Second)
		four := config(2, 4, `<vm name="a"/>`)
		if a := push(four); a.Problem != "" || a.To != 4 {
			t.Errorf("update = %+v", a)
		}
		c.Start(2)
		c.Pass(5 * time.Second)
		same(four)
	})
}

func TestRequestOfACallerThatGoesAway(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, err := c.Node(1).Act(ctx, wire.Action{Verb: cluster.Restart, Service: "vm:a"}); err == nil {
			t.Error("an abandoned request succeeded")
		}
		c.Pass(10 * time.Second)
		runs(t, c, "a", 1) // it was carried out all the same
	})
}

func TestWatchersHearOfAMigration(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		ctx, cancel := context.WithCancel(t.Context())
		var owners []cluster.NodeID
		var migrations []cluster.Migration
		done := make(chan error)
		go func() {
			done <- c.Node(2).Watch(ctx, func(ev wire.Event) error {
				owners = append(owners, ev.Status.Services[0].Owner)
				migrations = append(migrations, ev.Migrations...)
				return nil
			})
		}()
		c.Pass(time.Second)
		act(t, c, 2, wire.Action{Verb: cluster.Migrate, Service: "vm:a", Target: 2}, cluster.Success)
		c.Pass(time.Second)
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("Watch = %v", err)
		}
		if len(owners) < 3 || owners[0] != 1 || owners[len(owners)-1] != 2 {
			t.Errorf("watched owners %v, want 1 to become 2", owners)
		}
		if len(migrations) == 0 || migrations[0].Service != "vm:a" || migrations[0].From != 1 || migrations[0].To != 2 || migrations[0].Total == 0 {
			t.Errorf("watched migrations %+v", migrations)
		}
	})
}

// All who watch are shown the same events, which are made and encoded once.
func TestWatchersShareEvents(t *testing.T) {
	bubble(t, 2, 1, func(t *testing.T, c *daemontest.Cluster) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var lines [2][]*byte // where the text of each event lies
		done := make(chan error)
		for i := range lines {
			go func() {
				done <- c.Node(2).Watch(ctx, func(ev wire.Event) error {
					line, err := ev.Line()
					lines[i] = append(lines[i], &line[0])
					return err
				})
			}()
		}
		c.Pass(time.Second)
		act(t, c, 2, wire.Action{Verb: cluster.Freeze, Service: "vm:a"}, cluster.Success)
		c.Pass(time.Second)
		cancel()
		<-done
		<-done
		if a, b := lines[0], lines[1]; len(a) < 2 || len(b) < 2 || a[len(a)-1] != b[len(b)-1] {
			t.Errorf("the latest events of two watchers are not the same: %v", lines)
		}
	})
}

func TestHungDaemonCostsItsNode(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		n := c.Node(1)
		c.World.Break(1, true)
		c.Net.Hang(1, true)
		c.Pass(10 * time.Second)
		if st, err := c.Node(2).Status(t.Context()); err != nil || !st.Members[0].Manager {
			t.Errorf("after a short silence: %+v, %v", st, err)
		}
		c.Pass(30 * time.Second)
		st, err := c.Node(2).Status(t.Context())
		if err != nil || st.Members[0].Manager || len(st.Fencing) != 1 {
			t.Errorf("after a long silence: %+v, %v", st, err)
		}
		if _, starts := c.World.Running("a"); starts != 1 {
			t.Errorf("the machine was started %d times before the fence succeeded", starts)
		}
		c.Net.Hang(1, false) // it wakes, finds itself put out, and ends its machines
		c.Pass(time.Second)
		if n.Err == nil || !strings.Contains(n.Err.Error(), "evicted this node") {
			t.Errorf("Run = %v", n.Err)
		}
		runs(t, c, "a")
		c.World.Break(1, false)
		c.Pass(10 * time.Second)
		runs(t, c, "a", 2)
		for _, id := range []cluster.NodeID{2, 3} {
			if st, _ := c.Node(id).Status(t.Context()); !st.Members[1].Manager || !st.Members[2].Manager {
				t.Errorf("node %d: %+v", id, st.Members)
			}
		}
	})
}

// A node whose release keeps another state is told so, and is not fenced for it.
func TestAnotherRelease(t *testing.T) {
	var upgraded atomic.Bool
	adjust := func(id cluster.NodeID, o *daemon.Options) {
		if id == 3 && upgraded.Load() {
			o.Self.Versions = replica.Versions{Oldest: rgmanager.NewestProtocol + 1, Newest: rgmanager.NewestProtocol + 1}
		}
	}
	bubbleWith(t, 3, 1, adjust, func(t *testing.T, c *daemontest.Cluster) {
		c.Node(3).Leave()
		<-c.Node(3).Ended()
		upgraded.Store(true)
		c.Start(3)
		node := c.Node(3)
		c.Pass(2 * time.Minute)
		if other, ok := errors.AsType[*replica.ReleaseError](node.Err); !ok || other.There != rgmanager.NewestProtocol {
			t.Errorf("it ended with %v", node.Err)
		}
		for _, id := range []cluster.NodeID{1, 2} {
			if st, err := c.Node(id).Status(t.Context()); err != nil || !st.Quorate || len(st.Fencing) > 0 {
				t.Errorf("node %d: %+v, %v", id, st, err)
			}
		}
		if n := c.World.Boots(3); n != 0 {
			t.Errorf("node 3 was fenced: its power was cut %d times", n)
		}
		runs(t, c, "a", 1)
	})
}
