package conf

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"
)

// maxVotes is the maximum number of votes of a node
// (docs/dev/rhcs/cluster.conf.md, "clusternodes, clusternode, altname").
const maxVotes = 255

// transports are the valid values of <cman transport>. "" means that the attribute is not set.
var transports = []string{"", "udp", "udpb", "udpu", "rdma"}

// ClusterID derives the cluster ID from the cluster name. If `hash` is true, ClusterID uses the FNV hash of
// the RHEL 6 packages; otherwise it uses the shift-and-add method of RHEL 5
// (docs/dev/rhcs/cman.md, "Cluster id, multicast address, ports, node ids and names").
func ClusterID(name string, hash bool) uint32 {
	if hash {
		h := fnv.New32a()
		h.Write([]byte(name)) // Writing to a hash never fails.
		return h.Sum32()>>16 ^ h.Sum32()&0xffff
	}
	var id uint32
	for _, b := range []byte(name) {
		id = id<<1 + uint32(b)
	}
	return id & 0xffff
}

// MulticastAddr returns the default multicast address for a cluster ID, which applies if <multicast> sets
// none. A second link uses id+1. The last IPv4 byte is id modulo 255, not 256, as in RHCS. The source is
// the section cited at ClusterID.
func MulticastAddr(id uint32, ipv6 bool) netip.Addr {
	if ipv6 {
		return netip.AddrFrom16([16]byte{0: 0xff, 1: 0x15,
			12: byte(id >> 24), 13: byte(id >> 16), 14: byte(id >> 8), 15: byte(id)})
	}
	return netip.AddrFrom4([4]byte{239, 192, byte(id >> 8), byte(id % 255)})
}

// LocalNode returns the clusternode that corresponds to a host, or nil. The search follows "Which clusternode
// am I" in the section cited at ClusterID. hostname is the name that uname reports. addrs holds further names
// of the host in the order in which to try them: first the names that the host's addresses resolve to, then
// the addresses themselves as text.
func (c *Config) LocalNode(hostname string, addrs []string) *Node {
	short, _, _ := strings.Cut(hostname, ".")
	for _, name := range []string{hostname, short} {
		if n := c.NodeByName(name); n != nil {
			return n
		}
	}
	for i := range c.Nodes {
		first, _, _ := strings.Cut(c.Nodes[i].Name, ".")
		if _, err := netip.ParseAddr(c.Nodes[i].Name); err != nil && first == short && short != "" {
			return &c.Nodes[i]
		}
	}
	for _, name := range addrs {
		if n := c.NodeByName(name); n != nil {
			return n
		}
		if _, err := netip.ParseAddr(name); err == nil {
			continue // an address has no short form
		}
		short, _, _ := strings.Cut(name, ".")
		if n := c.NodeByName(short); n != nil {
			return n
		}
	}
	return nil
}

// Runnable returns an error if no node can start with this configuration. The messages are those that
// cman_tool join prints (docs/dev/rhcs/cman.md, "Start-up checks and their texts"). A file that is pushed to
// a cluster must also pass this check.
func (c *Config) Runnable() error {
	switch {
	case c.Name == "":
		return cmanError("Can't find cluster name in CCS")
	case len(c.Name) > maxName:
		return cmanError("Invalid cluster name. It must be %d characters or fewer", maxName)
	case len(c.Nodes) == 0:
		return cmanError("Cannot find node name in cluster.conf")
	}
	for _, n := range c.Nodes {
		switch {
		case n.ID == 0:
			return cmanError("No node ID for %s, run 'ccs_tool addnodeids' to fix", n.Name)
		case n.Votes < 0:
			return cmanError("Found negative votes for this node in CCS")
		case n.Votes > maxVotes:
			return cmanError("Found invalid votes for node in CCS")
		}
	}
	switch {
	case !slices.Contains(transports, c.Transport):
		return cmanError("Transport option value can be one of udp, udpb, udpu, rdma")
	case c.Broadcast && c.Transport != "" && c.Transport != "udpb":
		return cmanError("Transport and broadcast option are mutually exclusive")
	case c.TTL < 0 || c.TTL > 255:
		return cmanError("TTL value (%d) out of range (0 - 255)", c.TTL)
	case c.TwoNode && len(c.Nodes) != 2:
		return cmanError("two_node is set but there are not 2 nodes in cluster.conf")
	case c.TwoNode && slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Votes != 1 }):
		return cmanError("two_node set but votes not set to 1")
	}
	return nil
}

// cmanError returns an error with the exact RHCS text, including its capitalization.
func cmanError(format string, args ...any) error {
	return fmt.Errorf(format, args...)
}
