package main

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// builtIn returns the resource types that need no installed agent.
var builtIn = sync.OnceValue(func() resource.Agents {
	// Shipped cannot fail, because its data is embedded and tested.
	agents, _ := resource.Shipped(cluster.Release318)
	return agents
})

// schema returns the built-in grammar, which validates a file given with -f.
var schema = sync.OnceValue(func() grammar { return newGrammar(builtIn()) })

// newGrammar extends the RHEL 6 schema's rules (`constraints`) with the elements and attributes of
// cluster.conf(5) and of the resource agents, so that ccs accepts what cmand reads.
func newGrammar(agents resource.Agents) grammar {
	g := maps.Clone(constraints)
	var types string
	for _, t := range agents {
		types = withWord(types, t.Name, "*")
	}
	g["resources"], g["resource-defaults"] = rule{children: types}, rule{children: types}
	for _, t := range agents {
		if _, known := g[t.Name]; !known && len(t.Parameters) > 0 {
			g[t.Name] = rule{primary: t.Parameters[0].Name, attrs: "ref", children: types + " action*"}
		}
		for _, p := range t.Attributes() {
			g.addAttribute(t.Name, p.Name)
		}
	}
	for _, r := range conf.Rules() {
		for _, a := range r.Attrs {
			g.addAttribute(r.Element, a.Name)
		}
		for name := range strings.FieldsSeq(strings.Trim(r.Other, "*")) {
			g.addAttribute(r.Element, name)
		}
		for name := range strings.FieldsSeq(strings.Trim(r.Children, "*")) {
			g.addChild(r.Element, name)
		}
		for parent := range strings.FieldsSeq(r.In) {
			g.addChild(parent, r.Element)
		}
	}
	return g
}

func (g grammar) addAttribute(element, name string) {
	r := g[element]
	r.attrs = withWord(r.attrs, name, "")
	g[element] = r
}

func (g grammar) addChild(element, name string) {
	r := g[element]
	r.children = withWord(r.children, name, "*")
	g[element] = r
}

// withWord appends name to a space-separated list of attributes or child elements, unless the list already has
// that name. `mark` follows the name: "*" for an element that may repeat, otherwise "".
func withWord(list, name, mark string) string {
	listed := slices.ContainsFunc(strings.Fields(list), func(word string) bool {
		word, _, _ = strings.Cut(word, ":")
		return strings.TrimRight(word, "*!") == name
	})
	if listed {
		return list
	}
	return list + " " + name + mark
}
