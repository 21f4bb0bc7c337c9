package corosync

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/sys/proc"
	"fangnetz/internal/testing/prereq"
)

func keyFile(t *testing.T, key []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, key, 0o400); err != nil {
		t.Fatal(err)
	}
	return path
}

// A node with another key is not admitted, and does not continue alone. A reload
// leaves the key alone, whatever its file says by now.
func TestAnotherKey(t *testing.T) {
	t.Parallel()
	net, s := newNetwork(t, 2), settings(2)
	key := bytes.Repeat([]byte("0123456789abcdef"), 16)
	renewed := s
	renewed.KeyFile = keyFile(t, key)
	c1 := net.hosts[0].start(renewed)
	c1.view(1)
	began := time.Now()
	if r := net.hosts[1].tryStart(s, time.Minute).next(); !strings.Contains(r.Err, "10.0.0.1 uses a different corosync authentication key") {
		t.Errorf("Start with the key of the name = %q; want it refused", r.Err)
	}
	t.Logf("refused after %v", time.Since(began))
	c2 := net.hosts[1].start(renewed)
	c2.view(1, 2)
	c1.view(1, 2)

	other := renewed
	other.KeyFile, other.Token, other.Local = keyFile(t, bytes.Repeat([]byte("x"), 256)), 1500*time.Millisecond, 1
	c1.order(order{Reload: &other})
	c1.until("a reload", func(r report) bool { return r.Done })
	c2.order(order{Send: "still here"})
	for _, c := range []*client{c1, c2} {
		if rest := c.until("a message after the reload", func(r report) bool { return r.Text == "still here" }); slices.ContainsFunc(rest, func(r report) bool { return r.View != nil && len(r.View.Members) != 2 }) {
			t.Errorf("%s: a reload with another key file broke the ring: %+v", c.h.name, rest)
		}
	}
}

// One node of three with another key is refused, and keeps no other one out.
func TestOneNodeWithAnotherKey(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net, s := newNetwork(t, 3), settings(3)
	good := s
	good.KeyFile = keyFile(t, bytes.Repeat([]byte("0123456789abcdef"), 16))
	c3 := net.hosts[2].tryStart(s, time.Minute)
	c1 := net.hosts[0].tryStart(good, time.Minute)
	time.Sleep(4 * time.Second) // longer than a node alone listens
	c2 := net.hosts[1].tryStart(good, time.Minute)
	for _, c := range []*client{c1, c2} {
		c.done("Start beside a node with another key")
		c.view(1, 2)
	}
	if r := c3.next(); !strings.Contains(r.Err, "uses a different corosync authentication key") {
		t.Errorf("Start with another key than two nodes = %q; want it refused", r.Err)
	}

	// A key that no ring has had yet gives way to the one in use.
	net.hosts[2].adjust = func(o *Options) { o.NewKey = true }
	c1.order(order{Close: true, Stop: true})
	c1.until("stop", func(r report) bool { return r.Done })
	net.hosts[0].adjust = net.hosts[2].adjust
	for _, c := range []*client{net.hosts[0].tryStart(s, time.Minute), net.hosts[2].tryStart(s, time.Minute)} {
		if r := c.next(); !strings.Contains(r.Err, "10.0.0.2 uses a different corosync authentication key") {
			t.Errorf("%s: Start with a new key = %q; want it refused", c.h.name, r.Err)
		}
	}
}

func TestOtherKey(t *testing.T) {
	o := Options{LogFile: filepath.Join(t.TempDir(), "log"), Ring: settings(4)}
	o.Ring.Nodes[3].Addresses[0] = "fd00::4"
	known := Addresses{}
	for _, name := range o.Ring.names() {
		known[name] = netip.MustParseAddr(name)
	}
	const old = "x [KNET  ] rx: Unable to decrypt packet from 10.0.0.1:5405 (size 80)!\n"
	c := &Corosync{known: known, child: &proc.Child{LogOffset: int64(len(old))}}
	for _, tc := range []struct {
		senders string
		joined  int // the first so many nodes
		newKey  bool
		want    string
	}{
		{"", 1, false, ""},
		{"10.0.0.2", 1, false, "10.0.0.2"},
		{"10.0.0.22", 1, false, ""},
		{"192.0.2.1 ::ffff:10.0.0.2", 1, false, "10.0.0.2"},
		{"fd00::4", 1, false, "fd00::4"},
		{"10.0.0.2 10.0.0.3", 1, false, "10.0.0.3 Outvoted"},
		{"10.0.0.2", 2, false, ""}, // it had another key before
		{"fd00::4", 2, false, "fd00::4"},
		{"fd00::4", 3, false, ""},
		{"fd00::4", 3, true, "fd00::4"},
	} {
		log := old + "y [KNET  ] rx: Unable to decrypt packet from\n"
		for _, a := range strings.Fields(tc.senders) {
			log += "y [KNET  ] rx: Unable to decrypt packet from " + a + ":5405 (size 80)!\n"
		}
		if err := os.WriteFile(o.LogFile, []byte(log), 0o600); err != nil {
			t.Fatal(err)
		}
		c.opts, c.opts.NewKey = o, tc.newKey
		nodes, got := make([]peerStatus, 4), ""
		for i := range tc.joined {
			nodes[i].joined = true
		}
		if other := c.otherKey(nodes); other != nil {
			if got = other.Address.String(); other.Outvoted {
				got += " Outvoted"
			}
		}
		if got != tc.want {
			t.Errorf("%+v: %q", tc, got)
		}
	}
	if senders := o.unread(1 << 20); len(senders) > 0 {
		t.Errorf("in a log that was turned over: %v", senders)
	}
}
