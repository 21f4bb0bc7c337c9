package main

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// getschema prints the configuration schema in RELAX NG syntax.
func (c *command) getschema(context.Context, string) error {
	grammar := etree.NewElement("grammar")
	set(grammar, "datatypeLibrary", "http://www.w3.org/2001/XMLSchema-datatypes")
	set(grammar, "xmlns", "http://relaxng.org/ns/structure/1.0")
	in(in(grammar, "start"), "ref", "name", "cluster")
	for _, name := range slices.Sorted(maps.Keys(schema())) {
		e := in(in(grammar, "define", "name", name), "element", "name", name)
		schema()[name].relaxng(e, name)
	}
	c.println("%s", strings.TrimSpace(fileText(grammar)))
	return nil
}

// in appends an element to parent and returns it. attributes holds alternating names and values.
func in(parent *etree.Element, name string, attributes ...string) *etree.Element {
	e := parent.CreateElement(name)
	for i := 0; i < len(attributes); i += 2 {
		set(e, attributes[i], attributes[i+1])
	}
	return e
}

// relaxng appends to e the RELAX NG pattern for r, which is the rule of the named element.
func (r rule) relaxng(e *etree.Element, name string) {
	for word := range strings.FieldsSeq(r.attrs) {
		key, kind, _ := strings.Cut(word, ":")
		key, required := strings.CutSuffix(key, "!")
		parent := e
		switch {
		case key == r.primary:
			// A resource needs either its primary attribute or a ref attribute.
			parent = in(e, "choice")
			refers := in(parent, "group")
			in(refers, "attribute", "name", "ref")
			in(in(refers, "optional"), "attribute", "name", key)
		case key == "ref":
			continue
		case !required:
			parent = in(e, "optional")
		}
		dataOf(in(parent, "attribute", "name", key), name, key, kind)
	}
	content := e
	if fields := strings.Fields(r.children); len(fields) > 1 && !r.inOrder {
		content = in(e, "interleave")
	}
	for word := range strings.FieldsSeq(r.children) {
		child := strings.TrimRight(word, "*!")
		parent := content
		switch {
		case strings.HasSuffix(word, "*"):
			parent = in(content, "zeroOrMore")
		case !strings.HasSuffix(word, "!"):
			parent = in(content, "optional")
		}
		in(parent, "ref", "name", child)
	}
	switch {
	case r.text:
		in(e, "text")
	case len(e.Child) == 0:
		in(e, "empty")
	}
}

// dataOf appends the pattern for an attribute's value to the <attribute> element a.
func dataOf(a *etree.Element, element, key, kind string) {
	switch {
	case element == "fencedevice" && key == "name":
		in(a, "data", "type", "ID")
	case element == "device" && key == "name":
		in(a, "data", "type", "IDREF")
	case kind == "1":
		in(a, "data", "type", "positiveInteger")
	case kind == "0":
		in(a, "data", "type", "nonNegativeInteger")
	case kind == "n":
		in(a, "data", "type", "integer")
	case kind != "":
		choice := in(a, "choice")
		for value := range strings.SplitSeq(kind, "|") {
			in(choice, "value").SetText(value)
		}
	}
}
