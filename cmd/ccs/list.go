package main

import (
	"strings"

	"github.com/beevik/etree"
)

// entry prints one line of a list: a label and the element's attributes
// (docs/dev/rhcs/ccs.md, "Lists and their order").
func (c *command) entry(depth int, called string, e *etree.Element, withName bool) {
	c.println("%s%s: %s", strings.Repeat("  ", depth), called, attrs(e, withName))
}

func listNodes(c *command, root *etree.Element) {
	for _, n := range children(child(root, "clusternodes"), "clusternode") {
		c.entry(0, get(n, "name"), n, false)
	}
}

func listFenceDevices(c *command, root *etree.Element) {
	for _, d := range children(child(root, "fencedevices"), "fencedevice") {
		c.entry(0, get(d, "name"), d, false)
	}
}

// listFenceInstances lists each node's fence methods and devices. If an operand names a node, the list omits
// only the first other node, as in RHCS. The filter is therefore correct only in a two-node cluster.
func listFenceInstances(c *command, root *etree.Element) {
	nodes := children(child(root, "clusternodes"), "clusternode")
	if len(c.q.operands) > 0 {
		for i, n := range nodes {
			if get(n, "name") != c.q.operands[0] {
				nodes = append(nodes[:i:i], nodes[i+1:]...)
				break
			}
		}
	}
	for _, n := range nodes {
		c.println("%s", get(n, "name"))
		for _, m := range children(child(n, "fence"), "method") {
			c.println("  %s", get(m, "name"))
			for _, d := range children(m, "device") {
				c.entry(2, get(d, "name"), d, false)
			}
		}
	}
}

func listDomains(c *command, root *etree.Element) {
	for _, d := range children(child(child(root, "rm"), "failoverdomains"), "failoverdomain") {
		c.entry(0, get(d, "name"), d, false)
		for _, n := range children(d, "failoverdomainnode") {
			c.entry(1, get(n, "name"), n, false)
		}
	}
}

func listDomainNames(c *command, root *etree.Element) {
	for _, d := range children(child(child(root, "rm"), "failoverdomains"), "failoverdomain") {
		c.println("%s", get(d, "name"))
	}
}

// listServices lists the services and resources, followed by all VMs outside <resources>. A VM inside a
// service therefore appears twice.
func listServices(c *command, root *etree.Element) {
	var show func(e *etree.Element, depth int)
	show = func(e *etree.Element, depth int) {
		c.entry(depth, e.FullTag(), e, true)
		for _, inner := range e.ChildElements() {
			show(inner, depth+1)
		}
	}
	for _, name := range []string{"service", "resources"} {
		for _, e := range below(root, name) {
			show(e, 0)
		}
	}
	var vms []*etree.Element
	for _, vm := range below(root, "vm") {
		if !within(vm, "resources") {
			vms = append(vms, vm)
		}
	}
	if len(vms) == 0 {
		return
	}
	c.println("virtual machines:")
	for _, vm := range vms {
		c.entry(2, "vm", vm, true)
	}
}

func within(e *etree.Element, name string) bool {
	for p := e.Parent(); p != nil; p = p.Parent() {
		if p.FullTag() == name {
			return true
		}
	}
	return false
}

func listQuorum(c *command, root *etree.Element) {
	for _, q := range children(root, "quorumd") {
		c.entry(0, "Quorumd", q, true)
		for _, h := range children(q, "heuristic") {
			c.entry(1, "heuristic", h, true)
		}
	}
}

func listMisc(c *command, root *etree.Element) {
	for _, section := range []struct{ called, element, in string }{
		{"Totem", "totem", ""}, {"DLM", "dlm", ""}, {"Resource Manager", "rm", ""}, {"CMAN", "cman", ""},
		{"Multicast", "multicast", "cman"}, {"Alt Multicast", "altmulticast", "cman"},
		{"Fence Daemon", "fence_daemon", ""}, {"Logging", "logging", ""}, {"  Logging Daemons", "logging_daemon", "logging"},
		{"UID/GID", "uidgid", ""},
	} {
		parent := root
		if section.in != "" {
			parent = child(root, section.in)
		}
		for _, e := range children(parent, section.element) {
			c.entry(0, section.called, e, true)
		}
	}
}
