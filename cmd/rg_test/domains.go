package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// domain is a failover domain as RHCS printed it. Each node has its ID, and has a priority only if the
// domain is ordered.
type domain struct {
	name  string
	flags string
	nodes []domainNode
}

type domainNode struct {
	name         string
	id, priority int
}

// domains prints the failover domains. It stops at the first domain that has no name or a duplicate name
// (docs/dev/rhcs/rgmanager.md, "Failover domains and choice of node").
func (c *command) domains(cluster, rm conf.Element) {
	var all []domain
	if parent, ok := rm.First("failoverdomains"); ok {
		for _, e := range parent.All("failoverdomain") {
			name, ok := e.Attr("name")
			if !ok || slices.ContainsFunc(all, func(d domain) bool { return strings.EqualFold(d.name, name) }) {
				break
			}
			d := domain{name: name}
			for _, f := range []struct{ key, word string }{{"ordered", "Ordered "}, {"restricted", "Restricted "}, {"nofailback", "No Failback"}} {
				if number(e, f.key) != 0 {
					d.flags += f.word
				}
			}
			d.nodes = domainNodes(cluster, e)
			all = append(all, d)
		}
	}
	if len(all) > 0 {
		fmt.Fprintln(c.stdout, "=== Failover Domains ===")
	}
	for _, d := range all {
		fmt.Fprintf(c.stdout, "Failover domain: %s\nFlags: %s\n", d.name, cmp.Or(d.flags, "none"))
		for _, n := range d.nodes {
			fmt.Fprintf(c.stdout, "  Node %s (id %d, priority %d)\n", n.name, n.id, n.priority)
		}
	}
}

func domainNodes(cluster, e conf.Element) []domainNode {
	var nodes []domainNode
	for _, member := range e.All("failoverdomainnode") {
		name, ok := member.Attr("name")
		if !ok || slices.ContainsFunc(nodes, func(n domainNode) bool { return strings.EqualFold(n.name, name) }) {
			break
		}
		n := domainNode{name: name, id: -1}
		if id, ok := nodeID(cluster, name); ok {
			n.id = id
		}
		if p := number(member, "priority"); number(e, "ordered") != 0 && p >= 1 && p <= 100 {
			n.priority = p
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// nodeID returns the nodeid of the named clusternode, and whether it has one.
func nodeID(cluster conf.Element, name string) (int, bool) {
	nodes, ok := cluster.First("clusternodes")
	if !ok {
		return 0, false
	}
	n, ok := nodes.Find("clusternode", "name", name)
	if !ok {
		return 0, false
	}
	_, ok = n.Attr("nodeid")
	return number(n, "nodeid"), ok
}

// number returns an attribute as an integer, or 0 if it is missing.
func number(e conf.Element, key string) int {
	v, _ := e.Attr(key)
	return conf.Atoi(v)
}
