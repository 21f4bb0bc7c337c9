package main

import (
	"slices"
	"strings"

	"github.com/beevik/etree"

	"fangnetz/internal/model/conf"
)

// empty is what --createcluster writes, and what is read where there is no
// <cluster> (ccs, "Reading, writing, versions").
func empty(name string) *etree.Element {
	const text = "<cluster config_version=\"1\">\n\t<fence_daemon/>\n\t<clusternodes/>\n\t<cman/>\n\t<fencedevices/>\n\t<rm>\n" +
		"\t\t<failoverdomains/>\n\t\t<resources/>\n\t</rm>\n</cluster>"
	root, _ := parse(text) // a text of this program
	set(root, "name", name)
	return root
}

// parse returns the first <cluster> of a text, nil when there is none. The error
// says why it is not well-formed.
func parse(text string) (*etree.Element, error) {
	editor, err := conf.Edit("cluster.conf", []byte(text))
	if err != nil {
		return nil, err
	}
	root := editor.Tree()
	if root.FullTag() == "cluster" {
		return root, nil
	}
	for _, e := range below(root, "cluster") {
		return e, nil
	}
	return nil, nil
}

// below returns all elements of that name below e, in file order.
func below(e *etree.Element, name string) []*etree.Element {
	var found []*etree.Element
	for c := range e.ChildElementsSeq() {
		if c.FullTag() == name || name == "*" {
			found = append(found, c)
		}
		found = append(found, below(c, name)...)
	}
	return found
}

// children returns the child elements of that name; e may be nil.
func children(e *etree.Element, name string) []*etree.Element {
	if e == nil {
		return nil
	}
	return slices.DeleteFunc(e.ChildElements(), func(c *etree.Element) bool { return c.FullTag() != name })
}

// child returns the first child element of that name, nil when there is none;
// e may be nil.
func child(e *etree.Element, name string) *etree.Element {
	for _, c := range children(e, name) {
		return c
	}
	return nil
}

// made returns the first child element of that name, which it appends when
// there is none.
func made(e *etree.Element, name string) *etree.Element {
	if c := child(e, name); c != nil {
		return c
	}
	return e.CreateElement(name)
}

// named returns the first child element of that name whose attribute name is
// value, nil when there is none; e may be nil.
func named(e *etree.Element, name, value string) *etree.Element {
	for _, c := range children(e, name) {
		if get(c, "name") == value {
			return c
		}
	}
	return nil
}

// get is an attribute's value, empty when it is not there.
func get(e *etree.Element, key string) string {
	value, _ := lookup(e, key)
	return value
}

// lookup returns an attribute, and whether it is there.
func lookup(e *etree.Element, key string) (string, bool) {
	for _, a := range e.Attr {
		if a.FullKey() == key {
			return a.Value, true
		}
	}
	return "", false
}

// set gives an attribute a value.
func set(e *etree.Element, key, value string) {
	for i, a := range e.Attr {
		if a.FullKey() == key {
			e.Attr[i].Value = value
			return
		}
	}
	e.Attr = append(e.Attr, etree.Attr{Key: key, Value: value})
}

// form is how a tree is written: with step for each level before each node, and
// line behind it.
type form struct{ step, line string }

var (
	asRead   = form{"", ""}     // what is sent to a host, and what is kept
	indented = form{"  ", ""}   // --getconf, --sync
	pretty   = form{"  ", "\n"} // a file, but for its empty lines
)

// write is the text of an element as Python 2.6's minidom writes it: attributes
// sorted, text that is there kept (ccs, "Reading, writing, versions").
func (f form) write(e *etree.Element) string {
	var b strings.Builder
	f.node(&b, e, "")
	return b.String()
}

// A carriage return is read as a line break, and in a value white space as a blank, unless
// they are escaped.
var (
	escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;", ">", "&gt;", "\r", "&#13;")
	quoter  = strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;", ">", "&gt;", "\r", "&#13;", "\n", "&#10;", "\t", "&#9;")
)

func (f form) node(b *strings.Builder, t etree.Token, before string) {
	switch t := t.(type) {
	case *etree.Element:
		f.element(b, t, before)
	case *etree.CharData:
		if t.IsCData() {
			b.WriteString("<![CDATA[" + t.Data + "]]>")
			return
		}
		b.WriteString(before + escaper.Replace(t.Data) + f.line)
	case *etree.Comment:
		b.WriteString(before + "<!--" + t.Data + "-->" + f.line)
	case *etree.ProcInst:
		b.WriteString(before + "<?" + t.Target + " " + t.Inst + "?>" + f.line)
	}
}

func (f form) element(b *strings.Builder, e *etree.Element, before string) {
	b.WriteString(before + "<" + e.FullTag())
	for _, a := range sorted(e) {
		b.WriteString(" " + a.FullKey() + `="` + quoter.Replace(a.Value) + `"`)
	}
	if len(e.Child) == 0 {
		b.WriteString("/>" + f.line)
		return
	}
	b.WriteString(">" + f.line)
	inner := before + f.step
	for i, c := range e.Child {
		t, isText := c.(*etree.CharData)
		if f != indented || !isText || t.IsCData() {
			f.node(b, c, inner)
			continue
		}
		next := before // the end of e
		if i+1 < len(e.Child) {
			next = inner
			if _, isText := e.Child[i+1].(*etree.CharData); isText {
				next = ""
			}
		}
		b.WriteString(escaper.Replace(indentOnce(t.Data, inner, next)))
	}
	b.WriteString(before + "</" + e.FullTag() + ">" + f.line)
}

// indentOnce puts inner before a text that next follows, unless both are there already: what
// was read was written so before, and would grow each time.
func indentOnce(text, inner, next string) string {
	rest, begins := strings.CutPrefix(text, inner)
	rest, ends := strings.CutSuffix(rest, next)
	switch {
	case text == next: // between two elements that had nothing between them
		return ""
	case begins && ends:
		return inner + rest
	}
	return inner + text
}

// sorted are the attributes by name.
func sorted(e *etree.Element) []etree.Attr {
	return slices.SortedFunc(slices.Values(e.Attr), func(a, b etree.Attr) int { return strings.Compare(a.FullKey(), b.FullKey()) })
}

// fileText is what a file gets: each node on a line of its own.
func fileText(e *etree.Element) string {
	var b strings.Builder
	for line := range strings.Lines(pretty.write(e)) {
		if strings.TrimSpace(line) != "" {
			b.WriteString(line)
		}
	}
	return b.String()
}

// removeNamed takes out the element that named finds, and refuses with the text missing when
// there is none. The text has one verb, for value.
func removeNamed(e *etree.Element, name, value, missing string) (said string, err error) {
	c := named(e, name, value)
	if c == nil {
		return "", refuse(missing, value)
	}
	e.RemoveChild(c)
	return "", nil
}

// removeEach takes out all child elements that named could find, and reports whether there was
// one; e may be nil.
func removeEach(e *etree.Element, name, value string) (found bool) {
	for c := named(e, name, value); c != nil; c = named(e, name, value) {
		e.RemoveChild(c)
		found = true
	}
	return found
}
