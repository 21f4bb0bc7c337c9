package corosync

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"

	"fangnetz/internal/testing/prereq"
	"github.com/google/go-cmp/cmp"
)

func TestLocate(t *testing.T) {
	silent := func(ctx context.Context, name string) ([]netip.Addr, error) {
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	for fact, tc := range map[string]struct {
		resolve resolver
		name    string
		known   string
		want    string // address
		fails   string
		within  time.Duration
	}{
		"the file answers":                       {hosts("a 10.0.0.1"), "a", "", "10.0.0.1", "", 0},
		"IPv4 goes before IPv6":                  {hosts("a fd00::1", "a 10.0.0.1"), "a", "", "10.0.0.1", "", 0},
		"the last address stays one of several":  {hosts("a 10.0.0.1", "a 10.0.0.2"), "a", "10.0.0.2", "10.0.0.2", "", 0},
		"another address counts":                 {hosts("a 10.0.0.1"), "a", "10.0.0.9", "10.0.0.1", "", 0},
		"a loopback address does not":            {hosts("a 127.0.1.1"), "a", "", "", `node address "a" resolves to localhost`, 0},
		"the last address is better than that":   {hosts("a 127.0.1.1"), "a", "10.0.0.9", "10.0.0.9", "localhost", 0},
		"no such name":                           {hosts(), "a", "", "", `cannot resolve node address "a": no such host`, 0},
		"no such name any more":                  {hosts(), "a", "10.0.0.9", "10.0.0.9", "no such host", 0},
		"a silent server, and nothing known":     {silent, "a", "", "", "the lookup timed out", unknownTime},
		"a silent server, and the last is known": {silent, "a", "10.0.0.9", "10.0.0.9", "the lookup timed out", knownTime},
		"a resolver without an end":              {func(context.Context, string) ([]netip.Addr, error) { time.Sleep(time.Hour); return nil, nil }, "a", "", "", "the lookup timed out", unknownTime},
		"a resolver that answers with nothing":   {func(context.Context, string) ([]netip.Addr, error) { return nil, nil }, "a", "", "", "no address found", 0},
	} {
		t.Run(fact, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				known := Addresses{}
				if tc.known != "" {
					known["a"] = netip.MustParseAddr(tc.known)
				}
				began := time.Now()
				found, failed := locate(t.Context(), tc.resolve, []string{"a", "a"}, known, false)
				got := ""
				if a, ok := found["a"]; ok {
					got = a.String()
				}
				if got != tc.want || (failed["a"] != nil) != (tc.fails != "") || tc.fails != "" && !strings.Contains(failed["a"].Error(), tc.fails) {
					t.Errorf("locate = %q, %v; want %q, %q", got, failed["a"], tc.want, tc.fails)
				}
				if took := time.Since(began); took != tc.within {
					t.Errorf("it took %v, want %v", took, tc.within)
				}
				time.Sleep(2 * time.Hour) // until the last resolver has ended
			})
		})
	}
}

// Of several addresses the one counts that is in the others' network.
func TestLocateAmongSeveral(t *testing.T) {
	for fact, tc := range map[string]struct{ hosts, want string }{
		"a bridge of the host's own":      {"a 172.17.0.1,a 192.168.7.1,a 192.168.122.1,a fe80::1,b 192.168.7.2", "192.168.7.1 192.168.7.2"},
		"two networks, and both have all": {"a 10.0.0.1,a 10.1.0.1,b 10.0.0.2,b 10.1.0.2", "10.0.0.1 10.0.0.2"},
		"an IPv6 network":                 {"a 10.0.0.1,a fd00::1,b fd00::2", "fd00::1 fd00::2"},
		"the same twice":                  {"a 10.0.0.1,a 10.0.0.1,b 10.0.0.2", "10.0.0.1 10.0.0.2"},
		"another network":                 {"a 192.168.122.1,a 10.3.0.1,b 10.0.0.2", "10.3.0.1 10.0.0.2"},
	} {
		found, failed := locate(t.Context(), hosts(strings.Split(tc.hosts, ",")...), []string{"a", "b"}, nil, false)
		if got := fmt.Sprint(found["a"], " ", found["b"]); got != tc.want || len(failed) > 0 {
			t.Errorf("%s: %s, %v; want %s", fact, got, failed, tc.want)
		}
	}
}

// Sixteen silent names cost no more than one.
func TestLocateAsksAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for i := range 16 {
			names = append(names, fmt.Sprint("n", i))
		}
		began := time.Now()
		_, failed := locate(t.Context(), func(ctx context.Context, _ string) ([]netip.Addr, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, names, nil, false)
		if took := time.Since(began); took != unknownTime || len(failed) != 16 {
			t.Errorf("%d failed after %v", len(failed), took)
		}
	})
}

func TestAddressesAreRemembered(t *testing.T) {
	run, state := t.TempDir(), t.TempDir()
	at := Addresses{"a": netip.MustParseAddr("10.0.0.1"), "b": netip.MustParseAddr("fd00::1")}
	if err := at.keep(run, state); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(at, KnownAddresses(run, state), cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); d != "" {
		t.Error(d)
	}
	if err := (Addresses{"a": netip.MustParseAddr("10.0.0.2")}).keep(run); err != nil {
		t.Fatal(err)
	}
	if got := KnownAddresses(run, state); got["a"] != netip.MustParseAddr("10.0.0.2") || got["b"] != at["b"] {
		t.Errorf("of two places: %v; want that of the first", got)
	}
	for _, text := range []string{"", "\x00", "a", "a b", "a 10.0.0", " 10.0.0.1"} {
		if err := os.WriteFile(filepath.Join(run, "addresses"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := KnownAddresses(run); len(got) > 1 || got["a"].IsValid() {
			t.Errorf("of %q: %v", text, got)
		}
	}
	if err := at.keep("", filepath.Join(run, "none")); err == nil || !strings.Contains(err.Error(), "none") {
		t.Errorf("keep in a folder that is not there: %v", err)
	}
}

// A list that lacks nodes has the votes of all, and no two_node.
func TestShortList(t *testing.T) {
	pair, three := settings(2), settings(3)
	two := settings(3)
	for i := range two.Nodes { // a second link
		two.Nodes[i].Addresses = append(two.Nodes[i].Addresses, fmt.Sprintf("b%d", i+1))
	}
	for fact, tc := range map[string]struct {
		s         RingConfig
		at        []string
		has, lack []string
	}{
		"two nodes":         {pair, []string{"10.0.0.1"}, []string{"expected_votes: 2\n"}, []string{"two_node", "nodeid: 2"}},
		"three nodes":       {three, []string{"10.0.0.1", "10.0.0.3"}, []string{"expected_votes: 3\n", "nodeid: 3\n"}, []string{"nodeid: 2"}},
		"all":               {pair, []string{"10.0.0.1", "10.0.0.2"}, []string{"two_node: 1\n"}, []string{"expected_votes"}},
		"a second name":     {two, []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "b1", "b2"}, []string{"nodeid: 3\n", "transport: knet"}, []string{"ring1_addr", "linknumber: 1", "expected_votes"}},
		"both second names": {two, []string{"10.0.0.1", "10.0.0.2", "b1", "b2"}, []string{"ring1_addr: 10.9.0.2\n", "expected_votes: 3\n"}, nil},
	} {
		t.Run(fact, func(t *testing.T) {
			at := Addresses{}
			for _, name := range tc.at {
				a, err := netip.ParseAddr(name)
				if err != nil {
					a = netip.MustParseAddr("10.9.0." + name[1:])
				}
				at[name] = a
			}
			tc.s.Local = 1
			b, err := tc.s.corosyncConf(at, "h", "k", "")
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range tc.has {
				if !strings.Contains(string(b), want) {
					t.Errorf("no %q in:\n%s", want, b)
				}
			}
			for _, not := range tc.lack {
				if strings.Contains(string(b), not) {
					t.Errorf("%q in:\n%s", not, b)
				}
			}
		})
	}
}

func TestResolverBounds(t *testing.T) {
	for given, want := range map[string]string{"": "RES_OPTIONS=timeout:1 attempts:1", "timeout:3": "RES_OPTIONS=timeout:3"} {
		t.Setenv("RES_OPTIONS", given)
		if got := resolverBounds(); got != want {
			t.Errorf("with %q: %q; want %q", given, got, want)
		}
	}
}

// named gives the nodes names in the place of addresses, and the hosts a
// resolver that does not answer, names of their own that no node has, and
// further addresses that only a resolver could name.
func (n *network) named(s RingConfig) RingConfig {
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		s.Nodes[i].Addresses = []string{fmt.Sprintf("node%d.test", i+1)}
	}
	for _, h := range n.hosts {
		files := h.t.TempDir()
		h.file = func(name, text string) {
			if err := os.WriteFile(filepath.Join(files, name), []byte(text), 0o644); err != nil {
				h.t.Fatal(err)
			}
		}
		h.file("resolv.conf", "nameserver 10.0.0.250\n")
		h.names(s)
		h.run("hostname", "machine-"+h.name)
		for _, name := range []string{"hosts", "resolv.conf"} {
			h.run("mount", "--bind", filepath.Join(files, name), "/etc/"+name)
		}
		for i := 1; i < 4; i++ {
			h.run("ip", "addr", "add", fmt.Sprintf("192.168.%d.1/24", i), "dev", "lo")
		}
	}
	return s
}

// names are in the host's /etc/hosts, all but those left out.
func (h *host) names(s RingConfig, but ...cluster.NodeID) {
	text := "127.0.0.1 localhost\n"
	for _, n := range s.Nodes {
		if !slices.Contains(but, n.ID) {
			text += fmt.Sprintf("10.0.0.%d %s\n", n.ID, n.Addresses[0])
		}
	}
	h.file("hosts", text)
}

// reloads is how often corosync on the host has been told to read its files, by
// any node. Its log is no witness: corosync opens it again on a reload, and may
// lose the line before.
func (h *host) reloads() int {
	out := h.run("corosync-cmapctl", "-g", "runtime.services.cfg.3.rx") // MESSAGE_REQ_EXEC_CFG_RELOAD_CONFIG
	n, err := strconv.Atoi(strings.TrimSpace(out[strings.LastIndex(out, "=")+1:]))
	if err != nil {
		h.t.Fatalf("corosync's count of reloads: %q", out)
	}
	return n
}

// While a resolver is silent nothing stands still, and corosync is told only
// what it does not know.
func TestSilentResolver(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 2)
	s := net.named(settings(2))
	one, two := net.hosts[0], net.hosts[1]
	c1, c2 := one.start(s), two.start(s)
	c1.view(1, 2)
	c2.view(1, 2)
	if env := one.run("sh", "-c", "tr '\\0' '\\n' </proc/$(cat "+lockFile+")/environ"); !strings.Contains(env, "RES_OPTIONS=timeout:1 attempts:1\n") {
		t.Errorf("corosync's environment has no bounds of the resolver:\n%s", env)
	}
	reload := func(c *client, s RingConfig) {
		t.Helper()
		s.Local = c.id()
		c.order(order{Reload: &s})
		c.done("Reload")
	}
	reload(c1, s)
	if n := one.reloads(); n != 0 {
		t.Errorf("corosync was reloaded %d times for nothing", n)
	}
	longer := s
	longer.Token = 2 * time.Second
	reload(c1, longer)
	reload(c2, longer)
	if !waitFor(func() bool { return one.reloads() == 2 }) {
		t.Errorf("corosync was reloaded %d times; want once by each node", one.reloads())
	}

	// Another count of votes than the file's is put right.
	fewer := longer
	fewer.TwoNode = false
	reload(c2, fewer)
	reload(c1, fewer)
	if r := c1.ask(question{Call: "SetVotes", Node: 2, N: 3}); r.Err != "" {
		t.Fatal(r.Err)
	}
	before := one.reloads()
	reload(c1, fewer)
	if n := one.reloads(); n != before+1 {
		t.Errorf("%d reloads; want another one after %d", n, before)
	}
	if v := c1.votes(); v.Nodes[2] != 1 {
		t.Errorf("node2 has %d votes after the reload", v.Nodes[2])
	}

	// The name of the other node is gone, and cmand is restarted.
	one.names(s, 2)
	before = one.reloads()
	pid := one.run("cat", lockFile)
	c1.kill()
	c2.view(2)
	c1 = one.tryStart(fewer, time.Minute)
	c1.takesOver()
	c1.view(1, 2)
	c2.view(1, 2)
	if n := one.reloads(); n != before || one.run("cat", lockFile) != pid {
		t.Errorf("%d reloads; want %d of the same corosync", n, before)
	}

	// The address is not remembered either: a node in the ring stays there.
	c1.kill()
	c2.view(2)
	one.run("rm", "/run/cluster/addresses", filepath.Join(one.state, "addresses"))
	c1 = one.tryStart(fewer, time.Minute)
	if notes := strings.Join(c1.done("Start"), "; "); !strings.Contains(notes, `corosync keeps its current configuration: cannot resolve node address "node2.test"`) {
		t.Errorf("notes %q", notes)
	}
	c1.view(1, 2)
	if n := one.reloads(); n != before {
		t.Errorf("%d reloads; want %d", n, before)
	}
	one.names(s)
	c1.until("a note that all is well", func(r report) bool {
		return strings.HasPrefix(r.Note, "the corosync configuration matches cluster.conf again")
	})
	if n := one.reloads(); n != before {
		t.Errorf("%d reloads; want %d", n, before)
	}
	one.names(s, 2)

	// A cmand that died before it could tell corosync.
	c2.view(1, 2)
	one.run("touch", "/run/cluster/corosync.conf-pending")
	c1.kill()
	c2.view(2)
	c1 = one.start(fewer)
	c1.view(1, 2)
	if n := one.reloads(); n != before+1 {
		t.Errorf("%d reloads; want one more than %d", n, before)
	}

	// The name has another address, which corosync cannot take while it runs: it takes all
	// else, whichever cmand tells it to.
	one.file("hosts", "10.0.0.1 node1.test\n10.0.0.22 node2.test\n")
	for range 2 {
		c2.view(1, 2)
		c1.kill()
		c2.view(2)
		c1 = one.start(fewer)
		c1.view(1, 2)
	}
	fewer.Token = 2500 * time.Millisecond
	reload(c1, fewer)
}

// A node that cannot find another one waits for it without quorum.
func TestUnresolvedAtTheStart(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 2)
	s := net.named(settings(2))
	one, two := net.hosts[0], net.hosts[1]
	one.names(s, 2)
	c1 := one.tryStart(s, time.Minute)
	if notes := strings.Join(c1.done("Start"), "\n"); !strings.Contains(notes, "node2.test") || !strings.Contains(notes, "is omitted") {
		t.Errorf("notes: %q; want one about node2.test", notes)
	}
	if v := c1.view(1); v.Quorate {
		t.Error("it is quorate, and could fence a node that it cannot find")
	}
	one.names(s)
	c2 := two.start(s)
	for _, c := range []*client{c1, c2} {
		c.viewThat("two quorate nodes", func(v cluster.View) bool { return len(v.Members) == 2 && v.Quorate })
	}
	if v := c1.votes(); !v.TwoNode {
		t.Errorf("votes %+v; want two_node", v)
	}
	// It has the address now, whatever becomes of the name.
	c1.order(order{Close: true, Stop: true})
	c1.until("end", func(r report) bool { return r.Done })
	c2.view(2)
	one.names(s, 2)
	one.run("rm", "/run/cluster/addresses") // as at the next boot
	c1 = one.start(s)
	c1.view(1, 2)
}

// A node whose list is short does not stay between nodes that know each other.
func TestShortListGivesWay(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 3)
	s := net.named(settings(3))
	c2, c3 := net.hosts[1].start(s), net.hosts[2].start(s)
	c2.view(2, 3)
	c3.view(2, 3)
	for _, h := range net.hosts[1:] { // their flood of join messages must not starve other tests
		h.run("sh", "-c", "chrt --all-tasks --other --pid 0 $(pidof corosync)")
	}
	net.hosts[0].names(s, 3)
	c1 := net.hosts[0].tryStart(s, time.Minute)
	c1.done("Start")
	if v := c1.view(1); v.Quorate {
		t.Error("quorate alone")
	}
	if v := c2.votes(); v.Total != 2 || !v.Quorate {
		t.Errorf("the others have %+v", v)
	}
	net.hosts[0].names(s)
	for _, c := range []*client{c1, c2, c3} {
		c.view(1, 2, 3)
	}
}

// Our own address is not known.
func TestUnresolvedSelf(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net := newNetwork(t, 1)
	s := net.named(settings(2))
	s.Local = 1
	net.hosts[0].names(s, 1, 2)
	r := net.hosts[0].tryStart(s, time.Minute)
	for {
		if r := r.next(); r.Done {
			if !strings.Contains(r.Err, "node1.test") {
				t.Errorf("Start: %q; want an error about node1.test", r.Err)
			}
			return
		}
	}
}
