package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// WithoutVM removes a VM from a cluster.conf and increments config_version.
func WithoutVM(text []byte, name string) ([]byte, error) {
	return edit(text, func(root conf.Element, c *conf.Config) error {
		if c.Service("vm:"+name) == nil {
			return fmt.Errorf("vm:%s is not in cluster.conf", name)
		}
		for _, rm := range root.All("rm") {
			removeNamed(rm, "vm", name)
			for _, e := range rm.Elements() {
				dropPredecessor(e, "vm:"+name)
				if depend, _ := e.Attr("depend"); depend == "vm:"+name {
					dependent, _ := e.Attr("name")
					return fmt.Errorf("%s:%s depends on vm:%s; remove the dependency first", e.Name(), dependent, name)
				}
			}
		}
		return nil
	})
}

// dropPredecessor removes a service from the attribute `after` of an element.
func dropPredecessor(e conf.Element, service string) {
	after, _ := e.Attr("after")
	names := conf.Predecessors(after)
	switch i := slices.Index(names, service); {
	case i < 0:
	case len(names) == 1:
		e.Unset("after")
	default:
		e.Set("after", strings.Join(slices.Delete(names, i, i+1), ","))
	}
}

// WithoutNode removes a node from a cluster.conf, along with its entries in failover domains and the fence
// devices that only it used. It adjusts the quorum settings and increments config_version.
func WithoutNode(text []byte, name string) ([]byte, error) {
	return edit(text, func(root conf.Element, c *conf.Config) error {
		switch {
		case c.NodeByName(name) == nil:
			return fmt.Errorf("%s is not in cluster.conf", name)
		case len(c.Nodes) == 1:
			return errors.New("it is the last node")
		}
		nodes, _ := root.First("clusternodes")
		// Make implicit node IDs explicit; otherwise removing a node would renumber the nodes after it.
		for _, n := range c.Nodes {
			if e, found := nodes.Find("clusternode", "name", n.Name); found && c.ImplicitIDs {
				e.Set("nodeid", n.ID.String())
			}
		}
		before := usedDevices(nodes)
		removeNamed(nodes, "clusternode", name)
		if twoNode := adjustQuorum(root, c, name); twoNode || len(c.Nodes) == 2 {
			RemoveWatchdogs(root)
		}
		after := usedDevices(nodes)
		for _, devices := range root.All("fencedevices") {
			for _, device := range before {
				if !slices.Contains(after, device) {
					removeNamed(devices, "fencedevice", device)
				}
			}
		}
		return leaveDomains(root, c, name)
	})
}

func edit(text []byte, change func(root conf.Element, c *conf.Config) error) ([]byte, error) {
	c, err := Load(text)
	if err != nil {
		return nil, err
	}
	editor, err := conf.Edit(configFile, text)
	if err == nil {
		err = change(editor.Root(), c)
	}
	if err != nil {
		return nil, err
	}
	editor.Bump()
	return editor.Bytes(), nil
}

func removeNamed(parent conf.Element, tag, name string) {
	for _, e := range parent.All(tag) {
		if value, _ := e.Attr("name"); value == name {
			e.Remove()
		}
	}
}

// usedDevices lists the devices of all fence methods and unfence sections.
func usedDevices(nodes conf.Element) (names []string) {
	nodes.Walk(func(e conf.Element) {
		if name, found := e.Attr("name"); found && e.Name() == "device" {
			names = append(names, name)
		}
	})
	return names
}

// adjustQuorum sets two_node if exactly two nodes with one vote each remain and there is no quorum device.
// Otherwise it resets the expected votes to their default, the sum of all votes.
func adjustQuorum(root conf.Element, c *conf.Config, removed string) (twoNode bool) {
	remaining := slices.DeleteFunc(slices.Clone(c.Nodes), func(n conf.Node) bool { return n.Name == removed })
	pair := len(remaining) == 2 && remaining[0].Votes == 1 && remaining[1].Votes == 1
	// With two_node, no watchdog can fence. Such a pair needs both votes until it has a witness.
	needsWatchdog := slices.ContainsFunc(c.FencedOnlyByWatchdog(), func(name string) bool { return name != removed })
	twoNode = pair && c.Device().Kind == "" && !needsWatchdog
	cman, found := root.First("cman")
	switch {
	case twoNode:
		if !found {
			cman = root.Add("cman")
		}
		cman.Set("two_node", "1")
		cman.Set("expected_votes", "1")
		if c.StaleState == "" { // a majority has kept outdated nodes from starting VMs so far
			cman.Set("stale_state", "wait")
		}
	case found:
		cman.Unset("two_node")
		cman.Unset("expected_votes")
	}
	switch disk, found := root.First("quorumd"); {
	case !found || c.QuorumDisk == nil:
	case c.HasWitness() && len(remaining) < 2:
		disk.Remove()
	case c.HasWitness():
		SetWitnessVotes(disk, len(remaining))
	default:
		// Keep the quorum disk's votes below the total of the remaining nodes. Otherwise the nodes would lose
		// quorum whenever the disk fails.
		votes := 0
		for _, n := range remaining {
			votes += n.Votes
		}
		if _, explicit := disk.Attr("votes"); explicit && c.QuorumDisk.Votes >= votes && votes > 1 {
			disk.Set("votes", fmt.Sprint(votes-1))
		}
	}
	return twoNode
}

// SetWitnessVotes gives the <quorumd> of a witness one vote in a pair, and none with more nodes. Without the attribute,
// a quorum disk has one vote less than there are nodes.
func SetWitnessVotes(disk conf.Element, nodes int) {
	if nodes > 2 {
		disk.Set("votes", "0")
	} else {
		disk.Unset("votes")
	}
}

// RemoveWatchdogs removes the watchdog methods, which cannot work with two_node, from the nodes that have another
// method. It also removes the watchdog devices that no method uses afterwards.
func RemoveWatchdogs(root conf.Element) {
	nodes, _ := root.First("clusternodes")
	for _, devices := range root.All("fencedevices") {
		for _, device := range devices.All("fencedevice") {
			name, _ := device.Attr("name")
			if agent, _ := device.Attr("agent"); conf.AgentKind(agent) != conf.FenceWatchdog {
				continue
			}
			for _, node := range nodes.All("clusternode") {
				removeMethodsWith(node, name)
			}
			if !slices.Contains(usedDevices(nodes), name) {
				device.Remove()
			}
		}
	}
}

// removeMethodsWith removes a node's methods that use a device, except for its last method.
func removeMethodsWith(node conf.Element, device string) {
	for _, fence := range node.All("fence") {
		for _, method := range fence.All("method") {
			if slices.Contains(usedDevices(method), device) && len(fence.All("method")) > 1 {
				method.Remove()
			}
		}
	}
}

func leaveDomains(root conf.Element, c *conf.Config, node string) error {
	for _, d := range c.Domains {
		onlyHere := d.Restricted && len(d.Members) == 1 && d.Members[0].Node == node
		i := slices.IndexFunc(c.Services, func(s conf.Service) bool { return strings.EqualFold(s.Domain, d.Name) })
		if onlyHere && i >= 0 {
			return fmt.Errorf("%s is restricted to it by failover domain %q; add another node to the domain first", c.Services[i].FullName(), d.Name)
		}
	}
	var domains []conf.Element
	root.Walk(func(e conf.Element) {
		if e.Name() == "failoverdomain" {
			domains = append(domains, e)
		}
	})
	for _, d := range domains {
		removeNamed(d, "failoverdomainnode", node)
	}
	return nil
}
