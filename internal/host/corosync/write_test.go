package corosync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// hosts is /etc/hosts for a test: names and addresses in turn.
func hosts(lines ...string) resolver {
	return func(_ context.Context, name string) (all []netip.Addr, err error) {
		for _, l := range lines {
			if n, a, _ := strings.Cut(l, " "); n == name {
				all = append(all, netip.MustParseAddr(a))
			}
		}
		if a, err := netip.ParseAddr(name); err == nil {
			all = append(all, a)
		}
		if all == nil {
			err = errors.New("no such host")
		}
		return all, err
	}
}

// write is corosync.conf without its logging section.
func write(t *testing.T, s RingConfig, resolve resolver) string {
	t.Helper()
	at, failed := locate(t.Context(), resolve, s.names(), nil, len(s.Nodes) == 1)
	b, err := s.corosyncConf(at, "host1.example.com", "/run/cluster/authkey", logTo("/log"))
	if err != nil || len(failed) > 0 {
		t.Fatal(err, failed)
	}
	conf, _, _ := strings.Cut(string(b), "logging {")
	return conf
}

func TestCorosyncConf(t *testing.T) {
	s := settings(2)
	s.Local, s.Token, s.Port = 1, 10*time.Second, 6000
	s.Nodes[0].Addresses = []string{"alpha1", "10.1.0.1"}
	s.Nodes[1].Addresses = []string{"10.0.0.2", "10.1.0.2"}
	const want = `totem {
	version: 2
	cluster_name: alpha
	transport: knet
	token: 10000
	token_coefficient: 0
	consensus: 2000
	token_retransmits_before_loss_const: 10
	crypto_cipher: aes256
	crypto_hash: sha256
	keyfile: /run/cluster/authkey
	interface {
		linknumber: 0
		mcastport: 6000
		knet_ping_interval: 400
		knet_ping_timeout: 1600
	}
	interface {
		linknumber: 1
		mcastport: 6000
		knet_ping_interval: 400
		knet_ping_timeout: 1600
	}
}
quorum {
	provider: corosync_votequorum
	two_node: 1
	wait_for_all: 0
}
nodelist {
	node {
		nodeid: 1
		name: host1.example.com
		alias0_name: node1
		quorum_votes: 1
		ring0_addr: 10.0.0.1
		ring1_addr: 10.1.0.1
	}
	node {
		nodeid: 2
		name: node2
		quorum_votes: 1
		ring0_addr: 10.0.0.2
		ring1_addr: 10.1.0.2
	}
}
`
	if d := cmp.Diff(want, write(t, s, hosts("alpha1 fd00::1", "alpha1 127.0.1.1", "alpha1 10.0.0.1"))); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestCorosyncConfLines(t *testing.T) {
	for name, tc := range map[string]struct {
		change    func(*RingConfig)
		has, lack string
	}{
		"three nodes leave consensus to corosync":     {func(*RingConfig) {}, "wait_for_all: 0\n}", "consensus"},
		"expected_votes is written":                   {func(s *RingConfig) { s.ExpectedVotes = 5 }, "\texpected_votes: 5\n", "two_node"},
		"forced votes go before expected_votes":       {func(s *RingConfig) { s.ExpectedVotes, s.ExpectedOverride = 5, 1 }, "\texpected_votes: 1\n", "expected_votes: 5"},
		"two_node goes before forced votes":           {func(s *RingConfig) { s.Nodes, s.TwoNode, s.ExpectedOverride = s.Nodes[:2], true, 1 }, "\ttwo_node: 1\n", "expected_votes"},
		"one link is never given up before the token": {func(s *RingConfig) { s.Token = 3 * time.Second }, "knet_ping_interval: 200\n\t\tknet_ping_timeout: 3000\n", "link_mode"},
		"pings have a least time":                     {func(s *RingConfig) { s.Token = 500 * time.Millisecond }, "knet_ping_interval: 200\n\t\tknet_ping_timeout: 500\n", "knet_ping_interval: 20\n"},
		"a short token has no room for ten":           {func(s *RingConfig) { s.Token = 300 * time.Millisecond }, "token: 300\n", "token_retransmits"},
		"retransmits that are given are written":      {func(s *RingConfig) { s.Totem = []Option{{"token_retransmits_before_loss_const", 20}} }, "token_retransmits_before_loss_const: 20\n", "loss_const: 10\n"},
		"numbers of the totem section":                {func(s *RingConfig) { s.Totem = []Option{{"join", 60}, {"window_size", 300}} }, "\tjoin: 60\n\twindow_size: 300\n", "hold"},
		"netmtu with knet":                            {func(s *RingConfig) { s.MTU = 1100 }, "\tknet_mtu: 1100\n", "\tnetmtu"},
		"netmtu with udpu":                            {func(s *RingConfig) { s.Transport, s.SecAuth, s.MTU = "udpu", false, 1100 }, "\tnetmtu: 1100\n", "knet"},
		"the ttl of multicast":                        {func(s *RingConfig) { s.Transport, s.SecAuth, s.TTL = "udp", false, 4 }, "\t\tttl: 4\n", "knet"},
		"a link mode without a second link":           {func(s *RingConfig) { s.LinkMode = "active" }, "transport: knet\n", "link_mode"},
		"a link mode and a port of the second link": {func(s *RingConfig) {
			s.LinkMode, s.AltPort, s.Token = "active", 6001, 10*time.Second
			for i := range s.Nodes {
				s.Nodes[i].Addresses = append(s.Nodes[i].Addresses, fmt.Sprintf("10.1.0.%d", i+1))
			}
		}, "\tlink_mode: active\n", "mcastport: 5405\n\t}"},
		"udp with encryption is knet":                   {func(s *RingConfig) { s.Transport = "udp" }, "transport: knet", "mcastaddr"},
		"udp in the clear has cman's address":           {func(s *RingConfig) { s.Transport, s.SecAuth, s.ID = "udp", false, 3169 }, "mcastaddr: 239.192.12.109\n", "crypto"},
		"udp takes the address given":                   {func(s *RingConfig) { s.Transport, s.SecAuth, s.Multicast = "udp", false, "239.1.2.3" }, "mcastaddr: 239.1.2.3\n", "keyfile"},
		"udpb broadcasts":                               {func(s *RingConfig) { s.Transport, s.SecAuth = "udpb", false }, "transport: udp\n", "mcastaddr"},
		"udpu in the clear is udpu":                     {func(s *RingConfig) { s.Transport, s.SecAuth = "udpu", false }, "transport: udpu\n", "crypto"},
		"no transport in the clear is knet":             {func(s *RingConfig) { s.SecAuth = false }, "transport: knet\n", "crypto"},
		"the port is 5405":                              {func(*RingConfig) {}, "mcastport: 5405\n", "linknumber: 1"},
		"a consensus that is given is written":          {func(s *RingConfig) { s.Consensus = 1500 * time.Millisecond }, "consensus: 1500\n", "5000"},
		"a token that is not given is left to corosync": {func(s *RingConfig) { s.Token = 0 }, "token_coefficient: 0\n", "\ttoken:"},
	} {
		t.Run(name, func(t *testing.T) {
			s := settings(3)
			s.Local = 1
			tc.change(&s)
			conf := write(t, s, hosts())
			if !strings.Contains(conf, tc.has) || strings.Contains(conf, tc.lack) {
				t.Errorf("want %q and no %q in:\n%s", tc.has, tc.lack, conf)
			}
		})
	}
}

func TestFaults(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*RingConfig)
		want   string
	}{
		"a name that would open a section": {func(s *RingConfig) { s.Name = "a{" }, `cluster name "a{"`},
		"a name that ends in a blank":      {func(s *RingConfig) { s.Name = "a " }, `cluster name "a "`},
		"a name that would be a line":      {func(s *RingConfig) { s.Nodes[1].Name = "a\nkey: b" }, `node name "a\nkey: b"`},
		"no cluster name":                  {func(s *RingConfig) { s.Name = "" }, `cluster name ""`},
		"a node twice":                     {func(s *RingConfig) { s.Nodes[1].ID = 1 }, `node "node2" has a missing or duplicate nodeid: 1`},
		"a link that one node lacks":       {func(s *RingConfig) { s.Nodes[0].Addresses = []string{"10.0.0.1", "10.1.0.1"} }, `node "node2" has 1 links, but the preceding nodes have 2`},
		"three links":                      {func(s *RingConfig) { s.Nodes[0].Addresses = make([]string, 3) }, `node "node1" has 3 links`},
		"this node is not in the list":     {func(s *RingConfig) { s.Local = 9 }, "this node, nodeid 9"},
		"two_node with three nodes":        {func(s *RingConfig) { s.TwoNode = true }, "two_node is set but there are 3 nodes"},
		"negative votes":                   {func(s *RingConfig) { s.Nodes[0].Votes = -1 }, `node "node1" has -1 votes`},
		"a port that is none":              {func(s *RingConfig) { s.Port = 65536 }, "port 65536"},
		"a number below 0":                 {func(s *RingConfig) { s.Totem = []Option{{"join", -1}} }, "join -1"},
		"a key that would be two lines":    {func(s *RingConfig) { s.Totem = []Option{{"join: 1\nkey", 1}} }, "totem option"},
		"an mtu below 0":                   {func(s *RingConfig) { s.MTU = -1 }, "mtu -1"},
		"a link mode that does not exist":  {func(s *RingConfig) { s.LinkMode = "rr" }, `link mode "rr"`},
		"a port of the second link":        {func(s *RingConfig) { s.AltPort = 65536 }, "port 65536"},
		"a ttl out of range":               {func(s *RingConfig) { s.TTL = 256 }, "ttl 256"},
		"our own name is unknown":          {func(s *RingConfig) { s.Nodes[0].Addresses[0] = "nobody" }, `no address is known for the local node name "nobody"`},
		"two families":                     {func(s *RingConfig) { s.Nodes[1].Addresses[0] = "fd00::2" }, `"10.0.0.1" is 10.0.0.1 and "fd00::2" is fd00::2`},
	} {
		t.Run(name, func(t *testing.T) {
			s := settings(3)
			s.Local = 1
			tc.change(&s)
			at, _ := locate(t.Context(), hosts(), s.names(), nil, false)
			if b, err := s.corosyncConf(at, "host1", "k", "l"); err == nil || !strings.Contains(err.Error(), tc.want) || b != nil {
				t.Errorf("corosyncConf = %q, %v; want an error with %q", b, err, tc.want)
			}
		})
	}
}

func TestAuthkey(t *testing.T) {
	file := func(n int) string {
		name := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(name, bytes.Repeat([]byte("k"), n), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	key := func(s RingConfig) []byte {
		k, err := s.authkey()
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	alpha := key(RingConfig{Name: "alpha"})
	if len(alpha) < minKey || !bytes.Equal(alpha, key(RingConfig{Name: "alpha"})) || bytes.Equal(alpha, key(RingConfig{Name: "beta"})) {
		t.Errorf("key of a name: %d bytes; want %d or more, the same for the same name only", len(alpha), minKey)
	}
	if bytes.Equal(alpha[:32], alpha[32:64]) {
		t.Error("the stretched key repeats itself")
	}
	for size, want := range map[int]int{1: 2 * minKey, minKey: minKey, 5000: maxKey} {
		if got := len(key(RingConfig{KeyFile: file(size)})); got != want {
			t.Errorf("key of a file of %d bytes has %d bytes; want %d", size, got, want)
		}
	}
	for _, name := range []string{file(0), filepath.Join(t.TempDir(), "none")} {
		if k, err := (RingConfig{Name: "alpha", KeyFile: name}).authkey(); err == nil || k != nil {
			t.Errorf("authkey with file %q = %d bytes, %v; want an error", name, len(k), err)
		}
	}
}
