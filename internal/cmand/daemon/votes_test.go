package daemon_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// ballot is a fake of the votes of a whole ring.
type ballot struct {
	mu       sync.Mutex
	expected int
	total    int
	err      error
	hangs    bool
	did      []string
}

func (b *ballot) answer(did string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.hangs {
		b.mu.Unlock()
		time.Sleep(time.Hour) // and it does not listen to its context
		b.mu.Lock()
	}
	if b.err == nil && did != "" {
		b.did = append(b.did, did)
	}
	return b.err
}

func (b *ballot) Votes(context.Context) (cluster.Tally, error) {
	err := b.answer("")
	b.mu.Lock()
	defer b.mu.Unlock()
	return cluster.Tally{Expected: b.expected, Total: b.total, Quorum: b.expected/2 + 1, Quorate: true, Nodes: map[cluster.NodeID]int{2: 7}}, err
}

func (b *ballot) SetExpected(_ context.Context, n int) error {
	err := b.answer(fmt.Sprint("expected ", n))
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.expected = n
	}
	return err
}

func (b *ballot) SetVotes(_ context.Context, node cluster.NodeID, votes int) error {
	return b.answer(fmt.Sprint("votes ", node, votes))
}

func (b *ballot) Kill(_ context.Context, node cluster.NodeID) error {
	return b.answer(fmt.Sprint("kill ", node))
}

func (b *ballot) fail(err error, hangs bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err, b.hangs = err, hangs
}

func (b *ballot) done() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.did, ", ")
}

// counted is bubble on a cluster of three whose votes a ballot counts. forced
// is what each node remembers.
func counted(t *testing.T, test func(t *testing.T, c *daemontest.Cluster, b *ballot, forced func() string)) {
	b := &ballot{expected: 3, total: 2}
	var mu sync.Mutex
	told := map[cluster.NodeID]int{}
	bubbleWith(t, 3, 2, func(id cluster.NodeID, o *daemon.Options) {
		o.Quorum = b
		o.Reconfigure = func(_ context.Context, _ *conf.Config, n int) error {
			mu.Lock()
			defer mu.Unlock()
			told[id] = n
			return nil
		}
	}, func(t *testing.T, c *daemontest.Cluster) {
		test(t, c, b, func() string {
			mu.Lock()
			defer mu.Unlock()
			return fmt.Sprint(told)
		})
	})
}

func TestMembershipShowsTheRingsVotes(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, _ func() string) {
		shown := func() string {
			m, err := c.Node(1).Membership(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(m.Expected, m.Total, m.Quorum, m.Nodes[1].Votes)
		}
		b.expected = 9
		if got := shown(); got != "9 2 5 7" {
			t.Errorf("expected, total, quorum, votes of node 2: %s; want the ring's", got)
		}
		b.fail(errors.New("no answer"), false)
		if got := shown(); got != "3 3 2 1" {
			t.Errorf("without an answer %s; want those of cluster.conf", got)
		}
		b.fail(nil, true)
		for range 3 {
			began := time.Now()
			if got := shown(); got != "3 3 2 1" || time.Since(began) > 4*time.Second {
				t.Errorf("after %v: %s; want those of cluster.conf within 4 s", time.Since(began), got)
			}
		}
		b.fail(nil, false)
		time.Sleep(time.Hour)
		if got := shown(); got != "9 2 5 7" {
			t.Errorf("once it answers again: %s", got)
		}
	})
}

func TestExpectedVotesAreRememberedByAll(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, forced func() string) {
		c.PowerOff(3)
		c.Pass(time.Second)
		if err := c.Node(2).SetExpected(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		c.Pass(time.Second)
		if got := forced(); got != "map[1:2 2:2]" || b.done() != "expected 2" { // there are two votes
			t.Errorf("the nodes remember %s, the ring %s", got, b.done())
		}
		b.fail(fmt.Errorf("too few: %w", syscall.EINVAL), false)
		for n, want := range map[int]string{3: "Invalid argument", 0: "Invalid argument", -4: "Invalid argument"} {
			if err := c.Node(2).SetExpected(t.Context(), n); err == nil || err.Error() != want || !errors.Is(err, &wire.Refusal{Code: wire.Invalid}) {
				t.Errorf("SetExpected(%d) = %v; want %s", n, err, want)
			}
		}
		b.fail(nil, true)
		if err := c.Node(2).SetExpected(t.Context(), 2); err == nil {
			t.Error("a ring that hangs takes a number")
		}
		c.Pass(2 * time.Hour) // until all that hangs is over
		if got := forced(); got != "map[1:2 2:2]" {
			t.Errorf("after refusals the nodes remember %s", got)
		}
		c.Start(3)
		c.Pass(time.Minute)
		if got := forced(); got != "map[1:0 2:0]" {
			t.Errorf("with all nodes back they remember %s; want what cluster.conf says", got)
		}
	})
}

// The race detector sees what is read beside the loop.
func TestExpectedVotesWhileTheConfigurationChanges(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, _ *ballot, _ func() string) {
		pushed := make(chan struct{})
		go func() {
			defer close(pushed)
			for version := 2; version < 12; version++ {
				if _, err := c.Node(1).Update(t.Context(), "", "c", []byte(config(3, version, ""))); err != nil {
					t.Error(err)
				}
			}
		}()
		for range 50 {
			if err := c.Node(1).SetExpected(t.Context(), 3); err != nil {
				t.Error(err)
			}
		}
		<-pushed
	})
}

// A lone survivor of three can be made quorate, and not by chance be left
// without quorum (docs/dev/rhcs/cman.md, "Quorum arithmetic").
func TestExpectedVotesMustBeWithinReach(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, _ func() string) {
		for _, x := range []struct {
			total, n int
			want     string // "": refused
		}{
			{1, 1, "expected 1"}, {1, 2, ""}, {1, 3, ""}, {2, 1, "expected 2"}, {2, 3, "expected 3"}, {2, 4, ""}, {3, 5, "expected 5"}, {3, 6, ""}, {0, 1, ""},
		} {
			b.total, b.did = x.total, nil
			err := c.Node(1).SetExpected(t.Context(), x.n)
			if got := b.done(); got != x.want || (err == nil) != (x.want != "") {
				t.Errorf("%d votes, expected -e %d: %q, %v; want %q", x.total, x.n, got, err, x.want)
			}
		}
	})
}

func TestVotesAndKill(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, _ func() string) {
		n := c.Node(1)
		for what, err := range map[string]error{"votes of node 2": n.SetVotes(t.Context(), "NODE2", 9), "votes of this node": n.SetVotes(t.Context(), "", 4),
			"kill": n.KillNode(t.Context(), "node3")} {
			if err != nil {
				t.Errorf("%s: %v", what, err)
			}
		}
		did := strings.Split(b.done(), ", ")
		slices.Sort(did)
		if got := strings.Join(did, ", "); got != "kill 3, votes 1 4, votes 2 9" {
			t.Errorf("the ring was asked for %s", got)
		}
		for what, err := range map[string]error{"votes": n.SetVotes(t.Context(), "node9", 3), "kill": n.KillNode(t.Context(), "node9"), "kill of nobody": n.KillNode(t.Context(), "")} {
			if !errors.Is(err, &wire.Refusal{Code: wire.UnknownNode}) {
				t.Errorf("%s: %v; want an unknown node", what, err)
			}
		}
		for _, votes := range []int{-1, 6, 256, 1 << 40} { // 6: one of 3 expected votes would be left
			if err := n.SetVotes(t.Context(), "node2", votes); !errors.Is(err, &wire.Refusal{Code: wire.Invalid}) {
				t.Errorf("%d votes: %v", votes, err)
			}
		}
	})
}

func TestLeaveIsRefusedWhileServicesRunHere(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, _ func() string) {
		runs(t, c, "a", 1)
		if err := c.Node(1).LeaveCluster(t.Context(), wire.Leaving{}); !errors.Is(err, &wire.Refusal{Code: wire.Busy}) || err.Error() != "Device or resource busy" {
			t.Errorf("leave: %v; want busy", err)
		}
		c.Pass(time.Minute)
		runs(t, c, "a", 1)
		if err := c.Node(1).LeaveCluster(t.Context(), wire.Leaving{Force: true}); err != nil {
			t.Error(err)
		}
		c.Pass(time.Minute)
		runs(t, c, "a", 2)
		if b.done() != "" {
			t.Errorf("a leave without remove did %s", b.done())
		}
	})
}

func TestRemovedNodeIsExpectedNoMore(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, forced func() string) {
		b.expected = 9
		if err := c.Node(2).LeaveCluster(t.Context(), wire.Leaving{Remove: true, Force: true}); err != nil {
			t.Fatal(err)
		}
		c.Pass(time.Minute)
		// Node 2 has seven votes of nine.
		if got := b.done(); got != "expected 2" || forced() != "map[1:2 3:2]" {
			t.Errorf("after a leave with remove: %s, remembered %s; want 2 by those who are left", got, forced())
		}
	})
}

func TestRemovedNodeThatDiesIsStillExpected(t *testing.T) {
	counted(t, func(t *testing.T, c *daemontest.Cluster, b *ballot, _ func() string) {
		b.expected = 9
		c.Net.BeforeSend(func(from cluster.NodeID, data []byte) { // that it leaves is not heard, so that it cannot end
			if from == 2 && strings.Contains(string(data), `"leaving"`) {
				c.Net.Hang(2, true)
			}
		})
		if err := c.Node(2).LeaveCluster(t.Context(), wire.Leaving{Remove: true, Force: true}); err != nil {
			t.Fatal(err)
		}
		c.Pass(time.Second)
		c.PowerOff(2)
		c.Pass(time.Minute)
		if got := b.done(); got != "" {
			t.Errorf("after a death on the way out: %s", got)
		}
	})
}
