package corosync

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// What corosync cannot be told is refused, and what is not refused it takes.
func TestObjections(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 2)
	s := net.named(settings(2))
	one := net.hosts[0]
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, make([]byte, 512), 0o600); err != nil {
		t.Fatal(err)
	}
	c1, c2 := one.start(s), net.hosts[1].start(s)
	c1.view(1, 2)
	c2.view(1, 2)
	s.Local = 1
	copied := func() RingConfig {
		c := s
		c.Nodes = append([]Node{}, s.Nodes...)
		return c
	}
	third := Node{Name: "node3", ID: 3, Votes: 1, Addresses: []string{"node3.test"}}
	for _, tc := range []struct {
		fact   string
		change func(*RingConfig)
		wants  string // empty: no objection, and it is done
	}{
		{"nothing", func(s *RingConfig) {}, ""},
		{"a node that resolves nowhere", func(s *RingConfig) { s.TwoNode, s.Nodes = false, append(s.Nodes, third) }, `node node3: cannot resolve node address "node3.test"`},
		{"a name that resolves nowhere", func(s *RingConfig) { s.Nodes[1].Addresses = []string{"node9.test"} }, `node node2: cannot resolve node address "node9.test"`},
		{"another address", func(s *RingConfig) { s.Nodes[1].Addresses = []string{"10.0.0.9"} }, "node node2: using address 10.0.0.9 instead of 10.0.0.2 takes effect only when all nodes have been stopped"},
		{"another name of the address", func(s *RingConfig) { s.Nodes[1].Addresses = []string{"10.0.0.2"} }, ""},
		{"an address twice", func(s *RingConfig) {
			s.TwoNode = false
			s.Nodes = append(s.Nodes, Node{Name: "node3", ID: 3, Votes: 1, Addresses: []string{"10.0.0.2"}})
		}, "node node3: its address 10.0.0.2 (10.0.0.2) is also used by node2"},
		{"another key", func(s *RingConfig) { s.KeyFile = key }, "changing the key in keyfile"},
		{"no key", func(s *RingConfig) { s.KeyFile = key + "s" }, "cannot read the cluster key"},
		{"a second link of one node", func(s *RingConfig) { s.Nodes[0].Addresses = []string{"node1.test", "10.1.0.1"} }, `node "node2" has 1 links, but the preceding nodes have 2`},
		{"what corosync does not start with", func(s *RingConfig) { s.Totem = []Option{{"join", 20}} }, "corosync rejects the configuration: exit status 8: "},
		{"two families", func(s *RingConfig) {
			s.TwoNode = false
			s.Nodes = append(s.Nodes, Node{Name: "node3", ID: 3, Votes: 1, Addresses: []string{"fd00::3"}})
		}, "use either IPv4 or IPv6 for all nodes"},
		{"a third node", func(s *RingConfig) {
			s.TwoNode = false
			s.Nodes = append(s.Nodes, Node{Name: "node3", ID: 3, Votes: 1, Addresses: []string{"10.0.0.3"}})
		}, ""},
		{"other times", func(s *RingConfig) { s.Token, s.Totem = 3*time.Second, []Option{{"join", 60}} }, ""},
		{"a packet size", func(s *RingConfig) { s.MTU = 1200 }, ""},
		{"second links", func(s *RingConfig) {
			s.Nodes[0].Addresses = []string{"node1.test", one.second()}
			s.Nodes[1].Addresses = []string{"node2.test", net.hosts[1].second()}
		}, ""},
	} {
		next := copied()
		tc.change(&next)
		c1.order(order{Object: &next})
		var r report
		for r = c1.next(); !r.Done; r = c1.next() {
		}
		got := strings.Join(r.Against, "\n")
		if tc.wants != "" {
			if !strings.Contains(got, tc.wants) {
				t.Errorf("%s: objections %q; want %q", tc.fact, got, tc.wants)
			}
			continue
		}
		if got != "" {
			t.Errorf("%s: objections %q; want none", tc.fact, got)
			continue
		}
		for _, c := range []*client{c1, c2} {
			next.Local = c.id()
			c.order(order{Reload: &next})
			c.done(tc.fact)
		}
	}
	if links := one.run("corosync-cfgtool", "-s"); !strings.Contains(links, "LINK ID 1") {
		t.Errorf("there is no second link:\n%s", links)
	}
	if r := c1.votes(); r.Total != 2 {
		t.Errorf("after all that: votes %+v", r)
	}
}

// A reload that corosync refuses is tried again less and less often, and what
// is wanted later is done at once.
func TestRefusedReload(t *testing.T) {
	t.Parallel()
	net, s := newNetwork(t, 1), settings(2)
	s.Local = 1
	h := net.hosts[0]
	c := h.start(s)
	c.view(1)
	bad := s
	bad.Totem = []Option{{"join", 20}}
	c.order(order{Reload: &bad})
	r := c.next()
	for ; !r.Done; r = c.next() {
	}
	if !strings.Contains(r.Err, "cannot reload corosync: ") || !strings.Contains(r.Err, "CS_ERR_INVALID_PARAM") {
		t.Errorf("Reload = %q; want corosync's refusal", r.Err)
	}
	if !waitFor(func() bool { return h.reloads() > 1 }) {
		t.Fatal("there is no second attempt")
	}
	time.Sleep(2 * time.Second) // 0.3, 0.6 and 1.2 s: no more than three
	if n := h.reloads(); n > 5 {
		t.Errorf("%d reloads within some seconds", n)
	}
	good := s
	good.Token = 2 * time.Second
	c.order(order{Reload: &good})
	if notes := c.done("Reload"); len(notes) != 1 || !strings.HasPrefix(notes[0], "the corosync configuration matches cluster.conf again") {
		t.Errorf("notes %q; want one that all is well", notes)
	}
	if got := h.run("corosync-cmapctl", "-g", "runtime.config.totem.token"); !strings.Contains(got, "= 2000") {
		t.Errorf("after a good reload: %s", got)
	}
}
