package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/beevik/etree"
)

// isNumber reports whether s is not empty and consists only of digits.
func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }

// addNode appends a node. Its ID is the value of --nodeid, or else the lowest free ID
// (docs/dev/rhcs/ccs.md, "Nodes").
func addNode(q request, root *etree.Element, name string) (string, error) {
	nodes := made(root, "clusternodes")
	if named(nodes, "clusternode", name) != nil {
		return "", refuse("Node '%s' already exists in cluster.conf", name)
	}
	taken := map[string]bool{}
	for _, n := range children(nodes, "clusternode") {
		taken[get(n, "nodeid")] = true
	}
	id := q.asked["nodeid"]
	switch {
	case !isNumber(id) || strings.Trim(id, "0") == "":
		n := 1
		for taken[strconv.Itoa(n)] {
			n++
		}
		id = strconv.Itoa(n)
	case taken[id]:
		return "", refuse("Nodeid '%s' already exists in cluster.conf", id)
	}
	node := nodes.CreateElement("clusternode")
	set(node, "name", name)
	set(node, "nodeid", id)
	if votes := q.asked["votes"]; isNumber(votes) && strings.Trim(votes, "0") != "" {
		set(node, "votes", votes)
	}
	return fmt.Sprintf("Node %s added.", name), nil
}

func removeNode(_ request, root *etree.Element, name string) (string, error) {
	return removeNamed(child(root, "clusternodes"), "clusternode", name, "Unable to find node %s")
}

// node returns the <clusternode> with the given name.
func node(root *etree.Element, name string) (*etree.Element, error) {
	if n := named(child(root, "clusternodes"), "clusternode", name); n != nil {
		return n, nil
	}
	return nil, refuse("Node '%s' does not currently exist in cluster.conf.", name)
}

func addAltName(q request, root *etree.Element, name string) (string, error) {
	n, err := node(root, name)
	if err != nil {
		return "", err
	}
	removeAll(n, "altname")
	return "", addCalled(n, "altname", "name", q.operands)
}

func removeAltName(_ request, root *etree.Element, name string) (string, error) {
	n, err := node(root, name)
	if err == nil {
		removeAll(n, "altname")
	}
	return "", err
}

// removeAll removes all child elements with the given tag.
func removeAll(e *etree.Element, name string) {
	for _, c := range children(e, name) {
		e.RemoveChild(c)
	}
}

// addCalled appends a child element to e, and sets the attribute named by key to the first operand. The other
// operands are attribute=value pairs, which can override that value.
func addCalled(e *etree.Element, name, key string, operands []string) error {
	return add(e, name, append([]string{key + "=" + operands[0]}, operands[1:]...))
}

// add appends a child element to e. The child's attributes come from the attribute=value operands and from
// `own`, which takes precedence.
func add(e *etree.Element, name string, operands []string, own ...pair) error {
	given, err := pairs(operands)
	if err != nil {
		return err
	}
	c := e.CreateElement(name)
	for _, p := range append(given, own...) {
		set(c, p.key, p.value)
	}
	return nil
}
