package main

import (
	"regexp"
	"strings"

	"github.com/antchfx/xpath"

	"fangnetz/internal/model/conf"
)

// selectFull finds the first value that an XPath selects. An attribute gives
// its value, an element its first text; @* and child::* in the path put the
// name before it. The original looked at a dump of the configuration that had a
// line break behind each tag, and no other text.
func selectFull(root conf.Element, path string) (value string, err error) {
	if !strings.HasPrefix(path, "/") {
		return "", errInvalid
	}
	defer func() {
		if recover() != nil { // the library panics on some calls of functions
			value, err = "", &badPath{path}
		}
	}()
	expr, err := xpath.Compile("(" + attributePlace.ReplaceAllString(path, "$1[position()=$2]") + ")") // else it takes no notice of what follows a whole path
	if err != nil {
		return "", &badPath{path}
	}
	found, ok := expr.Evaluate(&navigator{at: tree(root)}).(*xpath.NodeIterator)
	if !ok {
		return "", errInvalid
	}
	n := first(found)
	if n == nil {
		return "", errInvalid
	}
	switch at := n.at; {
	case at.text:
	case n.attr > 0:
		a := at.attrs[n.attr-1]
		if strings.Contains(path, "@*") {
			return a.Key + "=" + a.Value, nil
		}
		if a.Value != "" {
			return a.Value, nil
		}
	case at.parent == nil:
	case strings.Contains(path, "child::*"):
		return at.name + "=\n", nil
	default:
		return "\n", nil
	}
	return "", errNoData
}

// attributePlace is a place among attributes, which the library knows only as a
// comparison.
var attributePlace = regexp.MustCompile(`((?:@|attribute::)(?:\*|[\w.-]+))\[\s*(\d+|last\(\))\s*\]`)

// first is the one that comes first in the file; nil: there is none. The library
// has those of a union, and those before or above a node, in another order.
func first(found *xpath.NodeIterator) *navigator {
	var n *navigator
	for found.MoveNext() {
		if f := found.Current().(*navigator); n == nil || f.at.order < n.at.order || f.at == n.at && f.attr < n.attr {
			n = f.Copy().(*navigator)
		}
	}
	return n
}

// node is an element, a line break, or the document around the root.
type node struct {
	name     string
	text     bool
	attrs    []conf.Attr
	parent   *node
	children []*node
	place    int // among the parent's children
	order    int // in the document; 0 is the document itself
}

// tree is the document whose root element is given.
func tree(root conf.Element) *node {
	doc := &node{}
	add(doc, root, 1)
	return doc
}

// add returns the order of what comes next.
func add(parent *node, e conf.Element, order int) int {
	n := &node{name: e.Name(), attrs: e.Attrs(), parent: parent, place: len(parent.children), order: order}
	parent.children = append(parent.children, n)
	order = n.breakLine(order + 1)
	for _, c := range e.Elements() {
		order = n.breakLine(add(n, c, order))
	}
	return order
}

// breakLine adds the text behind a tag.
func (n *node) breakLine(order int) int {
	n.children = append(n.children, &node{text: true, parent: n, place: len(n.children), order: order})
	return order + 1
}

// navigator walks the nodes for the XPath library.
type navigator struct {
	at   *node
	attr int // from 1: an attribute of at; 0: at itself
}

func (n *navigator) NodeType() xpath.NodeType {
	switch {
	case n.attr > 0:
		return xpath.AttributeNode
	case n.at.text:
		return xpath.TextNode
	case n.at.parent == nil:
		return xpath.RootNode
	}
	return xpath.ElementNode
}

func (n *navigator) LocalName() string {
	if n.attr > 0 {
		return n.at.attrs[n.attr-1].Key
	}
	return n.at.name
}

func (n *navigator) Prefix() string { return "" }

func (n *navigator) Value() string {
	if n.attr > 0 {
		return n.at.attrs[n.attr-1].Value
	}
	return n.at.breaks()
}

// breaks is the text in a node.
func (n *node) breaks() string {
	if n.text {
		return "\n"
	}
	text := ""
	for _, c := range n.children {
		text += c.breaks()
	}
	return text
}

func (n *navigator) Copy() xpath.NodeNavigator {
	c := *n
	return &c
}

func (n *navigator) MoveToRoot() {
	for n.attr = 0; n.at.parent != nil; {
		n.at = n.at.parent
	}
}

func (n *navigator) MoveToParent() bool {
	switch {
	case n.attr > 0:
		n.attr = 0
		return true
	case n.at.parent == nil:
		return false
	}
	n.at = n.at.parent
	return true
}

func (n *navigator) MoveToNextAttribute() bool {
	if n.attr >= len(n.at.attrs) {
		return false
	}
	n.attr++
	return true
}

func (n *navigator) MoveToChild() bool {
	if n.attr > 0 || len(n.at.children) == 0 {
		return false
	}
	n.at = n.at.children[0]
	return true
}

func (n *navigator) MoveToFirst() bool {
	if n.attr > 0 {
		return n.sibling(1 - n.attr)
	}
	return n.sibling(-n.at.place)
}

func (n *navigator) MoveToNext() bool { return n.sibling(1) }

func (n *navigator) MoveToPrevious() bool { return n.sibling(-1) }

// sibling moves by places among the parent's children, or among the attributes: the
// library counts with it.
func (n *navigator) sibling(by int) bool {
	if n.attr > 0 {
		to := n.attr + by
		if by == 0 || to < 1 || to > len(n.at.attrs) {
			return false
		}
		n.attr = to
		return true
	}
	if n.at.parent == nil {
		return false
	}
	to := n.at.place + by
	if by == 0 || to < 0 || to >= len(n.at.parent.children) {
		return false
	}
	n.at = n.at.parent.children[to]
	return true
}

func (n *navigator) MoveTo(other xpath.NodeNavigator) bool {
	o, ok := other.(*navigator)
	if ok {
		*n = *o
	}
	return ok
}
