package conf

import (
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"

	"github.com/beevik/etree"
)

// maxName is the longest cluster name, in bytes (docs/dev/rhcs/cluster.conf.md, "cluster").
const maxName = 15

// maxKnetID is the highest node ID that corosync's knet transport accepts.
const maxKnetID = 65535

// maxFence is the maximum number of methods per node, and of devices per method
// (docs/dev/rhcs/cluster.conf.md, "fence, unfence, fencedevices").
const maxFence = 8

// Config returns the file's settings with the defaults filled in, and its errors and warnings (faults) sorted
// by position. The Config is never nil, even if there are faults.
//
// Faults of severity Error include a duplicate node name or ID, votes outside 0 to 255, an unknown transport,
// and a device that matches no fencedevice. An unmatched device is only a warning if no device in the file
// matches, because fencing was then never set up.
func (d *Document) Config() (*Config, Faults) {
	return (&reader{d: d, set: defaults()}).config()
}

func (r *reader) config() (*Config, Faults) {
	root := r.d.root()
	r.warnUnknown(root)
	r.typos(root)
	c := r.set.config
	r.cluster(root, &c)
	r.cman(root, &c)
	r.nodes(r.one(root, "clusternodes"), &c)
	r.agreement(root.SelectElement("totem"), &c)
	r.fencing(root, &c)
	r.quorumDisk(root, &c)
	r.arbiter(root, &c)
	r.quorum(root, &c)
	r.logging(root, &c)
	r.dlm(root, &c)
	r.unread(root)
	r.manager(r.one(root, "rm"), &c)
	c.deriveLeases()
	c.Secrets = r.d.secrets()
	r.faults.Sort()
	return &c, r.faults
}

func (r *reader) cluster(root *etree.Element, c *Config) {
	r.text(root, "name", &c.Name)
	switch {
	case c.Name == "":
		r.unstartable(root, "name", "cluster has no name: no node can start; expected 1 to %d characters", maxName)
	case len(c.Name) > maxName:
		r.unstartable(root, "name", "cluster name %q is too long: no node can start; expected at most %d characters", c.Name, maxName)
	case !ringWord(strings.ReplaceAll(c.Name, " ", "_")), strings.TrimSpace(c.Name) != c.Name:
		r.unstartable(root, "name", "cluster name %q is invalid for corosync: no node can start; remove braces, control characters and surrounding spaces", c.Name)
	}
	if !r.number(root, "config_version", &c.Version) {
		r.warn(root, "", "cluster has no config_version; using 0")
	}
	if version, _ := attr(root, "config_version"); CheckVersion(version) != nil {
		r.fault(Unpushable, root, "config_version", "%v", CheckVersion(version))
	}
	r.text(root, "alias", &c.Alias)
}

// cman reads <cman> and <totem> (see their sections in docs/dev/rhcs/cluster.conf.md).
func (r *reader) cman(root *etree.Element, c *Config) {
	cman := r.one(root, "cman")
	r.flag(cman, "two_node", &c.TwoNode)
	r.number(cman, "expected_votes", &c.ExpectedVotes)
	r.staleState(cman, c)
	r.number(cman, "port", &c.Port)
	r.udpPort(cman, "port", c.Port)
	r.text(cman, "keyfile", &c.KeyFile)
	r.text(cman, "admin_group", &c.AdminGroup)
	r.text(cman, "transport", &c.Transport)
	r.onlyWords(cman, "broadcast", "yes")
	r.onlyWords(cman, "hash_cluster_id", "yes", "on")
	r.expect(cman, "keyfile", Path)
	if broadcast, _ := attr(cman, "broadcast"); broadcast == "yes" {
		c.Broadcast = true
	}
	if cast := r.one(cman, "multicast"); cast != nil {
		r.text(cast, "addr", &c.Multicast)
		r.number(cast, "port", &c.Port)
		r.udpPort(cast, "port", c.Port)
		r.number(cast, "ttl", &c.TTL)
	}
	r.port(r.one(cman, "altmulticast"), "port", &c.AltPort)
	if !slices.Contains(transports, c.Transport) {
		r.refuse(cman, "transport", "unknown transport %q: expected udp, udpb, udpu or rdma", c.Transport)
	}

	if c.Broadcast && c.Transport != "" && c.Transport != "udpb" {
		r.refuse(cman, "transport", "transport %q conflicts with broadcast: expected udpb", c.Transport)
	}
	if c.TTL < 0 || c.TTL > 255 {
		r.refuse(cman.SelectElement("multicast"), "ttl", "ttl %d is out of range: expected 0 to 255", c.TTL)
	}

	hash, ok := attr(cman, "hash_cluster_id")
	c.ClusterID = ClusterID(c.Name, !ok || hash == "yes" || hash == "on")
	id := 0
	if r.number(cman, "cluster_id", &id) && id > 0 {
		c.ClusterID = uint32(id)
	}

	r.totem(r.one(root, "totem"), c)
}

func (r *reader) nodes(parent *etree.Element, c *Config) {
	if parent == nil {
		r.unstartable(r.d.root(), "", "cluster has no <clusternodes>: no node can start")
	}
	elements := all(parent, "clusternode")
	hasID := func(e *etree.Element) bool { return e.SelectAttr("nodeid") != nil }
	// RHEL 4 allowed a file without any node IDs.
	if c.ImplicitIDs = len(elements) > 0 && !slices.ContainsFunc(elements, hasID); c.ImplicitIDs {
		r.warn(parent, "", "no clusternode has a nodeid, so they are numbered in file order; run ccs_tool addnodeids before you remove or reorder nodes")
	}
	for _, e := range elements {
		n := r.set.node
		r.text(e, "name", &n.Name)
		if n.Name == "" {
			r.ignore(e, "name", "clusternode without a name is ignored")
			continue
		}
		if c.NodeByName(n.Name) != nil {
			r.refuse(e, "name", "duplicate clusternode %q: node names must be unique", n.Name)
			continue
		}
		r.nodeID(e, &n, c)
		r.number(e, "votes", &n.Votes)
		if n.Votes < 0 || n.Votes > maxVotes {
			r.refuse(e, "votes", "clusternode %q has %d votes: expected 0 to %d", n.Name, n.Votes, maxVotes)
		}
		for _, alt := range e.SelectElements("altname") {
			if name, _ := attr(alt, "name"); name != "" {
				n.AltNames = append(n.AltNames, name)
			} else {
				r.ignore(alt, "name", "altname of clusternode %q has no name and is ignored", n.Name)
			}
		}
		c.Nodes = append(c.Nodes, n)
	}
	if parent != nil && len(c.Nodes) == 0 {
		r.unstartable(parent, "", "there is no clusternode: no node can start")
	}
	for _, n := range c.Nodes {
		if len(n.AltNames) != len(c.Nodes[0].AltNames) {
			r.unstartable(parent, "", "clusternode %q has %d altnames and %q has %d: no node can start; all nodes need the same number", n.Name, len(n.AltNames), c.Nodes[0].Name, len(c.Nodes[0].AltNames))
		}
		if len(n.AltNames) > 1 {
			r.unstartable(parent, "", "clusternode %q has %d altnames: no node can start; expected one at most", n.Name, len(n.AltNames))
		}
		if n.ID > maxKnetID && len(c.Nodes) > 1 && c.RingTransport() == "knet" {
			r.unstartable(byName(parent)["clusternode:"+n.Name], "nodeid", "clusternode %q has nodeid %d: no node can start; expected 1 to %d", n.Name, n.ID, maxKnetID)
		}
		if !ringWord(n.Name) {
			r.unstartable(byName(parent)["clusternode:"+n.Name], "name", "clusternode name %q is invalid for corosync: no node can start; remove spaces and braces", n.Name)
		}
	}
}

// ringWord reports whether v can be written to corosync.conf as a single word.
func ringWord(v string) bool {
	return !strings.ContainsFunc(v, func(r rune) bool { return r <= ' ' || r == '{' || r == '}' || r == 0x7f })
}

// udpPort reports a fault if port is out of range. As in cman, 0 selects the default port.
func (r *reader) udpPort(e *etree.Element, key string, port int) {
	if port < 0 || port > 65535 {
		r.unstartable(e, key, "port %d is out of range: no node can start; expected 1 to 65535", port)
	}
}

func (r *reader) nodeID(e *etree.Element, n *Node, c *Config) {
	id := 0
	switch found := r.number(e, "nodeid", &id); {
	case c.ImplicitIDs:
		id = len(c.Nodes) + 1
	case !found:
		r.unstartable(e, "", "clusternode %q has no nodeid: no node can start; expected 1 to 65535", n.Name)
		return
	case id <= 0:
		r.unstartable(e, "nodeid", "clusternode %q has nodeid %d: no node can start; expected 1 to 65535", n.Name, id)
		return
	}
	n.ID = cluster.NodeID(id)
	if other := c.NodeByID(n.ID); other != nil {
		r.refuse(e, "nodeid", "clusternode %q shares nodeid %d with %q: node IDs must be unique", n.Name, id, other.Name)
	}
}

// quorum checks two_node and expected_votes against the nodes and the quorum device.
func (r *reader) quorum(root *etree.Element, c *Config) {
	cman := root.SelectElement("cman")
	if c.TwoNode && len(c.Nodes) != 2 {
		r.unstartable(cman, "two_node", "two_node requires exactly 2 nodes, but the file lists %d, so no node can start; remove two_node and expected_votes", len(c.Nodes))
	}
	for _, n := range c.Nodes {
		if c.TwoNode && n.Votes != 1 {
			r.unstartable(cman, "two_node", "two_node is set and clusternode %q has %d votes: no node can start; expected 1", n.Name, n.Votes)
		}
	}
	if c.TwoNode && c.ExpectedVotes > 1 {
		r.ignore(cman, "expected_votes", "expected_votes %d is ignored: two_node sets it to 1", c.ExpectedVotes)
	}
	votes := c.allVotes()
	switch half := c.ExpectedVotes/2 + 1; {
	case c.TwoNode || c.ExpectedVotes <= 0 || c.Device().Kind != "":
	case c.ExpectedVotes < votes:
		r.warn(cman, "expected_votes", "expected_votes %d is less than the nodes' %d votes: two partitions could both be quorate until all nodes have joined; remove the attribute", c.ExpectedVotes, votes)
	case half > votes:
		r.warn(cman, "expected_votes", "expected_votes %d requires %d votes for quorum, but the nodes have %d: the cluster is never quorate; remove the attribute", c.ExpectedVotes, half, votes)
	case c.ExpectedVotes > votes:
		r.warn(cman, "expected_votes", "expected_votes %d is more than the nodes' %d votes: the cluster tolerates fewer node failures; remove the attribute", c.ExpectedVotes, votes)
	}
}

// fencing reads the nodes' <fence> and <unfence>, <fencedevices> and <fence_daemon> (see their sections in
// docs/dev/rhcs/cluster.conf.md).
func (r *reader) fencing(root *etree.Element, c *Config) {
	daemon := r.one(root, "fence_daemon")
	r.ticks(daemon, "post_join_delay", time.Second, 0, &c.FenceDaemon.PostJoinDelay)
	r.ticks(daemon, "post_fail_delay", time.Second, 0, &c.FenceDaemon.PostFailDelay)
	r.ticks(daemon, "override_time", time.Second, 0, &c.FenceDaemon.OverrideTime)
	r.text(daemon, "override_path", &c.FenceDaemon.OverridePath)
	r.flag(daemon, "clean_start", &c.FenceDaemon.CleanStart)
	if c.FenceDaemon.CleanStart {
		r.warn(daemon, "clean_start", "clean_start disables startup fencing: services on an unreachable node can be started a second time (split brain); remove the attribute")
	}
	r.flag(daemon, "skip_undefined", &c.FenceDaemon.SkipUndefined)
	r.ticks(daemon, "agent_timeout", time.Second, 1, &c.FenceDaemon.AgentTimeout)
	monitor := true
	r.flag(daemon, "monitor_devices", &monitor)
	c.FenceDaemon.NoMonitor = !monitor

	for _, e := range all(r.one(root, "fencedevices"), "fencedevice") {
		fd := FenceDevice{Attrs: attrs(e)}
		r.text(e, "name", &fd.Name)
		r.text(e, "agent", &fd.Agent)
		switch {
		case fd.Name == "":
			r.ignore(e, "name", "fencedevice without a name is ignored")
			continue
		case fd.Agent == "":
			r.warn(e, "agent", "fencedevice %q has no agent: fencing with it fails", fd.Name)
		}
		if slices.ContainsFunc(c.FenceDevices, func(o FenceDevice) bool { return o.Name == fd.Name }) {
			r.ignore(e, "name", "duplicate fencedevice %q: only the first is used", fd.Name)
			continue
		}
		c.FenceDevices = append(c.FenceDevices, fd)
	}

	var lines []deviceLine
	seen := map[string]bool{}
	for _, e := range all(root.SelectElement("clusternodes"), "clusternode") {
		name, _ := attr(e, "name")
		n := c.NodeByName(name)
		if n == nil || seen[name] {
			continue
		}
		seen[name] = true
		for _, m := range all(r.one(e, "fence"), "method") {
			r.method(m, n, &lines)
		}
		n.Unfence = r.devices(r.one(e, "unfence"), n.Name, &lines)
	}
	c.implyUnfence()
	r.references(lines, c)
	r.unfenced(root, c)
}

// unfenced warns about nodes that have no fence method.
func (r *reader) unfenced(root *etree.Element, c *Config) {
	nodes := root.SelectElement("clusternodes")
	fenced := func(n Node) bool { return len(n.Fence) > 0 }
	switch {
	case len(c.Nodes) < 2:
		return
	case !slices.ContainsFunc(c.Nodes, fenced):
		r.warn(nodes, "", "no node has a fence method: when one fails, its services stay down")
		return
	}
	elements := byName(nodes)
	for _, n := range c.Nodes {
		if !fenced(n) {
			r.warn(elements["clusternode:"+n.Name], "", "clusternode %q has no fence method: when it fails, its services stay down", n.Name)
		}
	}
}

func (r *reader) method(e *etree.Element, n *Node, lines *[]deviceLine) {
	m := FenceMethod{}
	r.text(e, "name", &m.Name)
	if len(n.Fence) == maxFence {
		r.warn(e, "", "clusternode %q has more than %d fence methods: this one is ignored", n.Name, maxFence)
		return
	}
	if slices.ContainsFunc(n.Fence, func(o FenceMethod) bool { return o.Name == m.Name }) {
		r.ignore(e, "name", "clusternode %q has two methods named %q: method names must be unique", n.Name, m.Name)
	}
	m.Devices = r.devices(e, n.Name, lines)
	if len(m.Devices) == 0 {
		r.warn(e, "", "method %q of clusternode %q has no device: it always fails", m.Name, n.Name)
	}
	n.Fence = append(n.Fence, m)
}

// deviceLine is a <device> whose reference to a fencedevice has not been checked yet.
type deviceLine struct {
	e          *etree.Element
	name, node string
}

func (r *reader) devices(parent *etree.Element, node string, lines *[]deviceLine) []Device {
	var devices []Device
	for _, e := range all(parent, "device") {
		if len(devices) == maxFence {
			r.warn(e, "", "more than %d devices: this one is ignored", maxFence)
			continue
		}
		dev := Device{Attrs: attrs(e)}
		r.text(e, "name", &dev.Name)
		devices = append(devices, dev)
		*lines = append(*lines, deviceLine{e, dev.Name, node})
	}
	return devices
}

// references checks that each device names an existing fencedevice.
func (r *reader) references(lines []deviceLine, c *Config) {
	known := map[string]bool{}
	var names []string
	for _, fd := range c.FenceDevices {
		known[fd.Name] = true
		names = append(names, `"`+fd.Name+`"`)
	}
	severity, expected := Warning, "a fencedevice of that name"
	if slices.ContainsFunc(lines, func(l deviceLine) bool { return known[l.name] }) {
		severity, expected = Error, strings.Join(names, " or ")
	}
	for _, l := range lines {
		if !known[l.name] {
			r.fault(severity, l.e, "name", "device %q of clusternode %q matches no fencedevice: expected %s", l.name, l.node, expected)
		}
	}
}

// attrs returns all attributes except name, in file order.
func attrs(e *etree.Element) []Attr {
	var out []Attr
	for _, a := range e.Attr {
		if key := a.FullKey(); key != "name" {
			out = append(out, Attr{key, a.Value})
		}
	}
	return out
}
