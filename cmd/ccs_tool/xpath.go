package main

import (
	"regexp"
	"strings"

	"github.com/antchfx/xpath"

	"fangnetz/internal/model/conf"
)

// selectFull returns the first value that an XPath expression selects: an attribute's value or an
// element's first text node. If the path contains @* or child::*, the result is name=value. RHCS
// evaluated the path on a dump of the configuration whose only text was a newline after each tag.
func selectFull(root conf.Element, path string) (value string, err error) {
	if !strings.HasPrefix(path, "/") {
		return "", errInvalid
	}
	defer func() {
		if recover() != nil {
			// The XPath library panics on some function calls. Report those as invalid expressions.
			value, err = "", &badPath{path}
		}
	}()
	// Without the parentheses, the XPath library ignores any text after a complete path.
	expr, err := xpath.Compile("(" + attributePosition.ReplaceAllString(path, "$1[position()=$2]") + ")")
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

// attributePosition matches a positional predicate on attributes, such as @*[2]. The XPath library supports such
// a predicate only in the form [position()=2].
var attributePosition = regexp.MustCompile(`((?:@|attribute::)(?:\*|[\w.-]+))\[\s*(\d+|last\(\))\s*\]`)

// first returns the result that comes first in document order, or nil if there is none. The XPath library
// uses a different order for unions and for the preceding and ancestor axes.
func first(found *xpath.NodeIterator) *navigator {
	var n *navigator
	for found.MoveNext() {
		if f := found.Current().(*navigator); n == nil || f.at.order < n.at.order || f.at == n.at && f.attr < n.attr {
			n = f.Copy().(*navigator)
		}
	}
	return n
}

// node is an element, a newline text node, or the document node above the root element.
type node struct {
	name     string
	text     bool
	attrs    []conf.Attr
	parent   *node
	children []*node
	position int // index among the parent's children
	order    int // position in document order; 0 is the document node
}

// tree returns the document node for a root element.
func tree(root conf.Element) *node {
	doc := &node{}
	add(doc, root, 1)
	return doc
}

// add appends e and its descendants to parent. It numbers them in document order, starting at `order`, and
// returns the next free number.
func add(parent *node, e conf.Element, order int) int {
	n := &node{name: e.Name(), attrs: e.Attrs(), parent: parent, position: len(parent.children), order: order}
	parent.children = append(parent.children, n)
	order = n.breakLine(order + 1)
	for _, c := range e.Elements() {
		order = n.breakLine(add(n, c, order))
	}
	return order
}

// breakLine appends the newline text node that follows a tag, and returns the next free order number.
func (n *node) breakLine(order int) int {
	n.children = append(n.children, &node{text: true, parent: n, position: len(n.children), order: order})
	return order + 1
}

// navigator walks the nodes for the XPath library.
type navigator struct {
	at   *node
	attr int // 1-based index of the current attribute; 0 means the node itself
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

// breaks returns the text content of a node, which consists only of newlines.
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
	return n.sibling(-n.at.position)
}

func (n *navigator) MoveToNext() bool { return n.sibling(1) }

func (n *navigator) MoveToPrevious() bool { return n.sibling(-1) }

// sibling moves by the given offset among the parent's children. On an attribute, it moves among the
// attributes, because the library uses these moves to compute positions.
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
	to := n.at.position + by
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
