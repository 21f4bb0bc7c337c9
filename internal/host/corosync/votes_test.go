package corosync

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/prereq"
)

// counted is the configuration that the settings come from, as far as votes go.
func counted(s RingConfig) *conf.Config {
	c := &conf.Config{TwoNode: s.TwoNode, ExpectedVotes: s.ExpectedVotes}
	for _, n := range s.Nodes {
		c.Nodes = append(c.Nodes, conf.Node{Name: n.Name, ID: n.ID, Votes: n.Votes})
	}
	return c
}

// counts waits until corosync counts on all these nodes as package conf does
// for a ring of them that expected so many before, and returns what it expects
// now.
func counts(t *testing.T, what string, s RingConfig, before int, ring ...*client) int {
	t.Helper()
	c := counted(s)
	var members cluster.NodeIDs
	for _, m := range ring {
		members = members.With(m.id())
	}
	expected := c.ExpectedAfter(members, before)
	want := cluster.Tally{Expected: expected, Total: c.VotesOf(members), Quorum: c.Quorum(members, expected),
		Quorate: c.Quorate(members, expected), TwoNode: c.TwoNode}
	for _, m := range ring {
		var got cluster.Tally
		for range 100 {
			got = m.votes()
			if got.Nodes, got.Links = nil, nil; cmp.Equal(got, want) {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		if !cmp.Equal(got, want) {
			t.Errorf("%s: on %s corosync counts %+v; want %+v", what, m.h.name, got, want)
		}
	}
	return expected
}

// leave ends a node's cmand and corosync; the others wait for their ring.
func leave(gone *client, rest ...*client) {
	gone.order(order{Close: true, Stop: true})
	gone.until("stop", func(r report) bool { return r.Done })
	for _, c := range rest {
		c.viewThat("the ring without "+gone.h.name, func(v cluster.View) bool { return !v.Online.Has(gone.id()) })
	}
}

// grow starts the first n hosts one after the other and counts at each step.
func grow(t *testing.T, s RingConfig, n int) (ring []*client, expected int) {
	t.Helper()
	net := newNetwork(t, n)
	var ids []cluster.NodeID
	for i, h := range net.hosts {
		ring, ids = append(ring, h.start(s)), append(ids, cluster.NodeID(i+1))
		for _, c := range ring {
			c.view(ids...)
		}
		expected = counts(t, "growing", s, expected, ring...)
	}
	return ring, expected
}

func TestVotesExpectedLow(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	s := settings(3)
	s.ExpectedVotes = 1
	ring, expected := grow(t, s, 3)
	leave(ring[2], ring[:2]...)
	counts(t, "a clean departure", s, expected, ring[:2]...)
	for _, n := range []int{0, 1, 4, 2, 3} { // none, too few, and more than leave a quorum; then what is taken
		r := ring[0].ask(question{Call: "SetExpected", N: n})
		may := n == 2 || n == 3
		if (r.Err == "") != may || r.Invalid == may {
			t.Errorf("SetExpected(%d) = %q, EINVAL %v; want it taken: %v", n, r.Err, r.Invalid, may)
		}
		if may {
			expected = n
		}
		counts(t, "after SetExpected", s, expected, ring[:2]...)
	}
	leave(ring[1], ring[0])
	counts(t, "one is left", s, expected, ring[0])
	if r := ring[0].ask(question{Call: "SetExpected", N: 1}); r.Err != "" {
		t.Error(r.Err)
	}
	counts(t, "the last one is quorate again", s, 1, ring[0])
	back := ring[1].h.start(s) // its file says three, and it takes over what the other one expects
	ring[0].view(1, 2)
	counts(t, "one came back", s, 1, ring[0], back)
}

func TestVotesOfWeight(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	s := settings(3)
	for i, v := range []int{3, 1, 0} {
		s.Nodes[i].Votes = v
	}
	ring, expected := grow(t, s, 3)
	if v := ring[1].votes().Nodes; len(v) != 3 || v[1] != 3 || v[2] != 1 || v[3] != 0 {
		t.Errorf("votes by node: %v; want 3, 1 and 0", v)
	}
	if l := ring[1].votes().Links; len(l) != 2 || len(l[1]) != 1 || !l[1][0] || len(l[3]) != 1 || !l[3][0] {
		t.Errorf("links by node: %v; want the two others heard, on one each", l)
	}
	for _, tc := range []struct {
		node    cluster.NodeID
		n       int
		taken   bool
		invalid bool
	}{{3, 5, true, false}, {1, 0, true, false}, {3, 3, false, true}, {3, -1, false, true}, {9, 1, false, false}} {
		r := ring[0].ask(question{Call: "SetVotes", Node: tc.node, N: tc.n})
		if (r.Err == "") != tc.taken || r.Invalid != tc.invalid {
			t.Errorf("SetVotes(%d, %d) = %q, EINVAL %v; want taken %v", tc.node, tc.n, r.Err, r.Invalid, tc.taken)
		}
		if tc.taken {
			s.Nodes[tc.node-1].Votes = tc.n
		}
		expected = counts(t, "after SetVotes", s, expected, ring...)
	}
	leave(ring[0], ring[1:]...)
	counts(t, "the heaviest left", s, expected, ring[1:]...)
}

func TestVotesTwoNode(t *testing.T) {
	t.Parallel()
	s := settings(2)
	ring, expected := grow(t, s, 2)
	leave(ring[1], ring[0])
	counts(t, "one is left", s, expected, ring[0])
}

// An override outlives a change of the file, when the settings have it.
func TestForcedOutlivesReload(t *testing.T) {
	t.Parallel()
	s := settings(3)
	s.ExpectedVotes = 5
	ring, _ := grow(t, s, 1)
	if r := ring[0].ask(question{Call: "SetExpected", N: 1}); r.Err != "" {
		t.Fatal(r.Err)
	}
	counts(t, "forced", s, 1, ring[0])
	again := func(what string, before int) {
		t.Helper()
		s.Local, s.Token = 1, s.Token+100*time.Millisecond
		ring[0].order(order{Reload: &s})
		ring[0].until("reload", func(r report) bool { return r.Done })
		counts(t, what, s, before, ring[0])
	}
	s.ExpectedOverride = 1
	again("a reload with the override", 1)
	s.ExpectedOverride = 0
	again("a reload without it", 0)
	s.ExpectedVotes = 3
	again("a reload with a lower expected_votes", 0)
}

// A reload with other times, sizes and votes leaves the ring unchanged, and its
// quorum.
func TestReloadOfTheRing(t *testing.T) {
	t.Parallel()
	net, s := newNetwork(t, 2), settings(2)
	for i, h := range net.hosts {
		s.Nodes[i].Addresses = append(s.Nodes[i].Addresses, h.second())
	}
	c1, c2 := net.hosts[0].start(s), net.hosts[1].start(s)
	c1.view(1, 2)
	c2.view(1, 2)
	for _, step := range []struct {
		change func()
		key    string // of corosync's map
		want   string
	}{
		{func() { s.Token, s.Totem = 2*time.Second, []Option{{"window_size", 300}} }, "runtime.config.totem.window_size", " = 300\n"},
		{func() {}, "runtime.config.totem.interface.1.knet_ping_timeout", " = 480\n"},
		{func() { s.MTU = 1100 }, "runtime.config.totem.knet_mtu", " = 1100\n"},
		{func() { s.LinkMode = "active" }, "totem.link_mode", " = active\n"},
		{func() { s.MTU, s.LinkMode, s.Totem = 0, "", nil }, "runtime.config.totem.window_size", " = 50\n"},
		{func() { s.Nodes[0].Votes = 5 }, "nodelist.node.0.quorum_votes", " = 5\n"},
		{func() { s.Nodes[0].Votes = 1 }, "nodelist.node.0.quorum_votes", " = 1\n"},
	} {
		step.change()
		for i, c := range []*client{c1, c2} {
			s.Local = cluster.NodeID(i + 1)
			c.order(order{Reload: &s})
			c.until("reload", func(r report) bool { return r.Done })
		}
		if n := c1.changes(2 * time.Second); n > 0 {
			t.Errorf("%d views after the reload with %+v", n, s)
		}
		if got := net.hosts[0].run("corosync-cmapctl", "-g", step.key); !strings.HasSuffix(got, step.want) {
			t.Errorf("after the reload corosync has %q; want %q", got, step.want)
		}
	}
}

func TestKillAndReach(t *testing.T) {
	t.Parallel()
	net, s := newNetwork(t, 3), settings(3)
	c1, c2 := net.hosts[0].start(s), net.hosts[1].start(s)
	c1.view(1, 2)
	c2.view(1, 2)
	reaches := func(node cluster.NodeID) string {
		r := c1.ask(question{Call: "Reaches", Node: node})
		return strings.TrimSpace(map[bool]string{true: "in ring "}[r.InRing] + map[bool]string{true: "heard"}[r.Heard] + r.Err)
	}
	for node, want := range map[cluster.NodeID]string{1: "in ring heard", 2: "in ring heard", 3: "", 9: ""} {
		if got := reaches(node); got != want {
			t.Errorf("node %d: %q; want %q", node, got, want)
		}
	}
	// A corosync that stands still is heard for a moment, then neither.
	stop := "kill -STOP $(cat " + lockFile + ")"
	net.hosts[1].run("sh", "-c", stop)
	c1.view(1)
	if got := reaches(2); got != "" {
		t.Errorf("node 2, whose corosync stands still: %q; want nothing", got)
	}
	net.hosts[1].run("sh", "-c", strings.Replace(stop, "STOP", "CONT", 1))
	c1.view(1, 2)
	if r := c1.ask(question{Call: "ReachedRecently", Node: 2}); !r.Heard {
		t.Errorf("node 2 sends again, but its earlier silence still counts: %+v", r)
	}

	if r := c1.ask(question{Call: "Kill", Node: 3}); !r.Invalid {
		t.Errorf("Kill of a node that is not there = %q; want EINVAL", r.Err)
	}
	if r := c1.ask(question{Call: "Kill", Node: 2}); r.Err != "" {
		t.Error(r.Err)
	}
	v := c1.view(1)
	for v.Online.Has(2) { // its cmand may go first
		v = c1.view(1)
	}
	end := c2.until("loss", func(r report) bool { return r.Ended })
	if r := end[len(end)-1]; !r.Lost {
		t.Errorf("the killed node: %+v; want a LostError", r)
	}

	// A corosync that does not answer blocks no caller.
	net.hosts[0].run("sh", "-c", stop)
	for _, call := range []string{"Votes", "Reaches", "ReachedRecently", "SetExpected", "SetVotes", "Kill"} {
		r := c1.ask(question{Call: call, Node: 1, N: 1, Within: 200 * time.Millisecond})
		if !strings.Contains(r.Err, "corosync is not responding") || r.Invalid {
			t.Errorf("%s with a corosync that stands still = %q", call, r.Err)
		}
	}
}
