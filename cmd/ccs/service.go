package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/beevik/etree"
)

// step matches one component of an element path: a tag, and an optional index among the elements with
// that tag.
var step = regexp.MustCompile(`^(.*?)(?:\[(\d+)\])?$`)

// find returns the element at a path below e, such as fs[1]:nfsexport, or nil if there is none
// (docs/dev/rhcs/ccs.md, "Services, resources, machines").
func find(e *etree.Element, place string) *etree.Element {
	for word := range strings.SplitSeq(place, ":") {
		m := step.FindStringSubmatch(word)
		n, err := strconv.Atoi("0" + m[2])
		same := children(e, m[1])
		if err != nil || n >= len(same) {
			return nil
		}
		e = same[n]
	}
	return e
}

func addService(q request, root *etree.Element, name string) (string, error) {
	rm := made(root, "rm")
	if named(rm, "service", name) != nil {
		return "", refuse("Service '%s' already exists in cluster.conf.", name)
	}
	return "", add(rm, "service", q.operands, pair{"name", name})
}

const noServices = "No <rm> section in cluster.conf"

func removeService(_ request, root *etree.Element, name string) (string, error) {
	rm := child(root, "rm")
	if rm == nil {
		return "", refuse(noServices)
	}
	return removeNamed(rm, "service", name, "Unable to find service: %s")
}

func addSubservice(q request, root *etree.Element, name string) (string, error) {
	parent := named(child(root, "rm"), "service", name)
	if parent == nil {
		return "", refuse("Unable to find service: %s", name)
	}
	kind := q.operands[0]
	if i := strings.LastIndexByte(kind, ':'); i >= 0 {
		place := kind[:i]
		kind = kind[i+1:]
		if parent = find(parent, place); parent == nil {
			return "", refuse("Unable to find service %s", place)
		}
	}
	return "", add(parent, kind, q.operands[1:])
}

func removeSubservice(q request, root *etree.Element, name string) (string, error) {
	service := named(child(root, "rm"), "service", name)
	if service == nil {
		return "", refuse("Unable to find service: %s", name)
	}
	e := find(service, q.operands[0])
	if e == nil {
		return "", refuse("Unable to find service %s", q.operands[0])
	}
	e.Parent().RemoveChild(e)
	return "", nil
}

// addVM adds a VM. It refuses a name that a VM or a service already has.
func addVM(q request, root *etree.Element, name string) (string, error) {
	rm := made(root, "rm")
	if slices.ContainsFunc(rm.ChildElements(), func(e *etree.Element) bool { return get(e, "name") == name }) {
		return "", refuse("Duplicate name: %s", name)
	}
	return "", add(rm, "vm", q.operands, pair{"name", name})
}

func removeVM(_ request, root *etree.Element, name string) (string, error) {
	rm := child(root, "rm")
	if rm == nil {
		return "", refuse(noServices)
	}
	return removeNamed(rm, "vm", name, "Unable to find virtual machine: %s")
}

// addElement implements --exp, which adds an arbitrary element at a path below <cluster>.
func addElement(q request, root *etree.Element, name string) (string, error) {
	if len(q.operands) == 0 {
		return "", add(root, name, nil)
	}
	parent := root
	if place := q.operands[0]; place != "" {
		if parent = find(root, place); parent == nil {
			return "", refuse("Unable to find %s", place)
		}
	}
	return "", add(parent, name, q.operands[1:])
}

func removeElement(_ request, root *etree.Element, place string) (string, error) {
	e := find(root, place)
	if e == nil {
		return "", refuse("Unable to find %s", place)
	}
	e.Parent().RemoveChild(e)
	return "", nil
}
