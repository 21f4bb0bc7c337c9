package corosync

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// RingConfig holds the corosync settings from cluster.conf (docs/dev/rhcs/cluster.conf.md, "cman, multicast,
// altmulticast, uidgid", "totem" and "clusternode").
type RingConfig struct {
	Name  string // cluster name
	ID    uint32 // cluster id: chooses the default multicast address
	Local cluster.NodeID
	Nodes []Node // in file order

	TwoNode          bool
	ExpectedVotes    int // 0 means the sum of the nodes' votes
	ExpectedOverride int `json:"ExpectedByHand"` // override of ExpectedVotes by cman_tool expected; 0 if unset; ignored with TwoNode
	Device           Device

	// Transport is <cman transport>. corosync 3 supports encryption and a second link only with knet, so
	// knet is always used if SecAuth is on or a node has a second address. Otherwise udp, udpb and udpu
	// are honored, and "" and rdma select knet.
	Transport string
	Multicast string // address for the udp transport; if empty, derived from ID
	TTL       int    // TTL of multicast packets; 0 means corosync's default, 1
	Port      int    // UDP port on every link; 0 means 5405
	AltPort   int    // UDP port on the second link; 0 means Port
	LinkMode  string // passive or active, for two links; empty means corosync's default, passive
	MTU       int    // maximum packet size in bytes; 0 lets corosync discover it

	Token     time.Duration // 0 means corosync's default
	Consensus time.Duration // 0 means the default: cman's in a two-node cluster, corosync's in any other
	Totem     []Option      // further lines of corosync.conf's totem section, in order

	SecAuth bool   // encrypt and sign
	KeyFile string // if empty, the key is derived from the cluster name
}

// Option is a numeric setting in corosync.conf's totem section (corosync.conf(5)).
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

// check returns an error for every setting that corosync would reject or misread.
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

// isWord reports whether v can be written to corosync.conf unquoted.
func isWord(v string) bool {
	return v != "" && !strings.ContainsFunc(v, func(r rune) bool { return r <= ' ' || r == '{' || r == '}' || r == 0x7f })
}

// transport returns corosync's name for the transport to use.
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

// links returns the number of networks between the nodes.
func (s RingConfig) links() int {
	links := 0
	for _, n := range s.Nodes {
		links = max(links, len(n.Addresses))
	}
	return links
}
