package conf

import (
	"cmp"
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
)

// RingTransport returns the transport that corosync actually uses: "udp" (multicast), "udpb" (broadcast),
// "udpu" (unicast) or "knet". knet is corosync's native transport, and the only one that supports
// encryption and redundant links.
func (c *Config) RingTransport() string {
	for _, n := range c.Nodes {
		if len(n.AltNames) > 0 {
			return "knet"
		}
	}
	switch t := c.Transport; {
	case c.Totem.SecAuth, t == "", t == "rdma":
		return "knet"
	default:
		return t
	}
}

// networks returns the number of links between the nodes.
func (c *Config) networks() int {
	n := 1
	for _, node := range c.Nodes {
		n = max(n, 1+len(node.AltNames))
	}
	return n
}

// NeedsFullStop returns a fault for each change that a running cluster cannot apply. `now` is the active
// configuration. corosync 3.1 either reads such a setting only at startup, or the nodes lose contact while
// they reload it one by one. corosync applies all other changes online: nodes, votes, redundant links and
// numeric totem settings.
func (d *Document) NeedsFullStop(now *Config) Faults {
	next, _ := d.Config()
	r := &reader{d: d}
	root := d.root()
	differs := func(element, key string, was, is any) {
		if was == is {
			return
		}
		e := cmp.Or(root.FindElement("cman/"+element), root.SelectElement(element), root)
		r.fault(Unpushable, e, key, "<%s>: using %v instead of %v %s", strings.TrimSpace(element+" "+key), is, was, cluster.NeedsFullStop)
	}
	for _, n := range next.Nodes {
		if was := now.NodeByName(n.Name); was != nil && was.ID != n.ID && (now.ImplicitIDs || next.ImplicitIDs) {
			r.faults = append(r.faults, d.FaultAt(Unpushable, "clusternode", "name", n.Name,
				fmt.Sprintf("clusternode %q would change from nodeid %d to %d; give every node the nodeid that clustat shows", n.Name, was.ID, n.ID)))
		}
	}
	if len(now.Nodes) == 1 && len(next.Nodes) > 1 {
		differs("clusternodes", "", len(now.Nodes), len(next.Nodes))
	}
	if len(now.Nodes) == 1 || len(next.Nodes) == 1 {
		r.faults.Sort()
		return r.faults // a single-node cluster has no cluster network
	}
	transport := next.RingTransport()
	differs("totem", "secauth", onOff(now.Totem.SecAuth), onOff(next.Totem.SecAuth))
	if now.Totem.SecAuth == next.Totem.SecAuth {
		differs("cman", "transport", now.RingTransport(), transport)
	}
	port := func(c *Config) int { return cmp.Or(c.Port, defaults().config.Port) }
	differs("cman", "port", port(now), port(next))
	if links := next.networks(); links > 1 && links == now.networks() {
		alt := func(c *Config) int { return cmp.Or(c.AltPort, port(c)) }
		mode := func(c *Config) string { return cmp.Or(c.Totem.RRPMode, "passive") }
		differs("altmulticast", "port", alt(now), alt(next))
		differs("totem", "rrp_mode", mode(now), mode(next))
	}
	if transport == now.RingTransport() && transport != "knet" {
		differs("totem", "netmtu", now.Totem.NetMTU, next.Totem.NetMTU)
		if transport != "udpu" {
			group := func(c *Config) string { return cmp.Or(c.Multicast, MulticastAddr(c.ClusterID, false).String()) }
			differs("multicast", "addr", group(now), group(next))
			differs("multicast", "ttl", now.TTL, next.TTL)
		}
	}
	r.faults.Sort()
	return r.faults
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}
