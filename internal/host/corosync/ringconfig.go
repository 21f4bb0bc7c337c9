package corosync

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// RingConfig is what cluster.conf says about the ring (cluster.conf, "cman,
// multicast, altmulticast, uidgid", "totem" and "clusternode").
type RingConfig struct {
	Name  string // of the cluster
	ID    uint32 // cluster id: chooses the default multicast address
	Local cluster.NodeID
	Nodes []Node // in file order

	TwoNode        bool
	ExpectedVotes  int // 0: sum of the nodes' votes
	ExpectedByHand int // what cman_tool expected said, in the place of ExpectedVotes; 0: nothing; with TwoNode it means nothing
	Device         Device

	// Transport is <cman transport>. Encryption and a second link exist in
	// corosync 3 over knet alone, so knet it is for every value as long as
	// SecAuth is on or a node has a second address. With neither, udp, udpb
	// and udpu are taken at their word; empty and rdma give knet.
	Transport string
	Multicast string // address for udp; empty: from ID
	TTL       int    // of multicast packets; 0: corosync's, 1
	Port      int    // UDP, on every link; 0: 5405
	AltPort   int    // UDP, on the second link; 0: Port
	LinkMode  string // of two links: passive, active; empty: corosync's, passive
	MTU       int    // bytes that the network carries in a packet; 0: corosync finds it out

	Token     time.Duration // 0: corosync's
	Consensus time.Duration // 0: cman's for two nodes, else corosync's
	Totem     []Option      // further lines of corosync.conf's totem section, in order

	SecAuth bool   // encrypt and sign
	KeyFile string // empty: the key is made from the cluster name
}

// Option is a number of corosync.conf's totem section (corosync.conf(5)).
type Option struct {
	Key   string // such as window_size
	Value int
}

// Node is one <clusternode>.
type Node struct {
	Name      string
	ID        cluster.NodeID
	Votes     int
	Addresses []string // name or address on link 0, then on link 1 if there is one
}

// check returns every fault that corosync would trip over, or misread.
func (s RingConfig) check() error {
	var errs []error
	fault := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	text := func(what, v string) {
		if !isWord(v) {
			fault("%s %q cannot be written to corosync.conf", what, v)
		}
	}
	if !isWord(strings.ReplaceAll(s.Name, " ", "_")) || strings.TrimSpace(s.Name) != s.Name {
		fault("cluster name %q cannot be written to corosync.conf", s.Name)
	}
	for _, port := range []int{s.Port, s.AltPort} {
		if port < 0 || port > 65535 {
			fault("port %d is not a UDP port", port)
		}
	}
	if s.LinkMode != "" && s.LinkMode != "passive" && s.LinkMode != "active" {
		fault("link mode %q is not passive or active", s.LinkMode)
	}
	if s.TTL < 0 || s.TTL > 255 {
		fault("ttl %d is out of range", s.TTL)
	}
	for _, o := range append([]Option{{"mtu", s.MTU}}, s.Totem...) {
		if text("totem option", o.Key); o.Value < 0 {
			fault("%s %d must not be negative", o.Key, o.Value)
		}
	}
	seen, links, local := map[cluster.NodeID]bool{}, -1, false
	for _, n := range s.Nodes {
		text("node name", n.Name)
		if n.ID == 0 || seen[n.ID] {
			fault("node %q has a missing or duplicate nodeid: %d", n.Name, n.ID)
		}
		seen[n.ID] = true
		local = local || n.ID == s.Local
		if n.Votes < 0 {
			fault("node %q has %d votes", n.Name, n.Votes)
		}
		switch {
		case len(n.Addresses) < 1 || len(n.Addresses) > 2:
			fault("node %q has %d links; only one or two are supported", n.Name, len(n.Addresses))
		case links >= 0 && links != len(n.Addresses):
			fault("node %q has %d links, but the preceding nodes have %d", n.Name, len(n.Addresses), links)
		}
		links = len(n.Addresses)
	}
	if host := s.Device.Net.Host; host != "" {
		text("arbiter host", host)
	}
	if !local {
		fault("this node, nodeid %d, is not in the node list", s.Local)
	}
	if s.TwoNode && len(s.Nodes) != 2 {
		fault("two_node is set but there are %d nodes", len(s.Nodes))
	}
	return errors.Join(errs...)
}

// isWord tells whether a word can be written to corosync.conf unquoted.
func isWord(v string) bool {
	return v != "" && !strings.ContainsFunc(v, func(r rune) bool { return r <= ' ' || r == '{' || r == '}' || r == 0x7f })
}

// transport is corosync's word for the transport.
func (s RingConfig) transport() string {
	if s.SecAuth || s.links() > 1 {
		return "knet"
	}
	switch s.Transport {
	case "udp", "udpb":
		return "udp"
	case "udpu":
		return "udpu"
	}
	return "knet"
}

// links is how many networks there are between the nodes.
func (s RingConfig) links() int {
	links := 0
	for _, n := range s.Nodes {
		links = max(links, len(n.Addresses))
	}
	return links
}
