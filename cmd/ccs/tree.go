package main

import (
	"slices"
	"strings"

	"github.com/beevik/etree"

	"fangnetz/internal/model/conf"
)

// empty returns the skeleton configuration that --createcluster writes. It also stands in for a file
// that has no <cluster> (docs/dev/rhcs/ccs.md, "Reading, writing, versions").
func empty(name string) *etree.Element {
	const text = "<cluster config_version=\"1\">\n\t<fence_daemon/>\n\t<clusternodes/>\n\t<cman/>\n\t<fencedevices/>\n\t<rm>\n" +
		"\t\t<failoverdomains/>\n\t\t<resources/>\n\t</rm>\n</cluster>"
	root, _ := parse(text) // the constant is well-formed
	set(root, "name", name)
	return root
}

// parse returns the first <cluster> element in text, or nil if there is none. It returns an error if
// text is not well-formed.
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

// below returns all descendants of e with the given tag, in file order. "*" matches any tag.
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

// children returns the child elements with the given tag. e may be nil.
func children(e *etree.Element, name string) []*etree.Element {
	if e == nil {
		return nil
	}
	return slices.DeleteFunc(e.ChildElements(), func(c *etree.Element) bool { return c.FullTag() != name })
}

// child returns the first child element with the given tag, or nil if there is none. e may be nil.
func child(e *etree.Element, name string) *etree.Element {
	for _, c := range children(e, name) {
		return c
	}
	return nil
}

// made returns the first child element with the given tag, and appends one if there is none.
func made(e *etree.Element, name string) *etree.Element {
	if c := child(e, name); c != nil {
		return c
	}
	return e.CreateElement(name)
}

// named returns the first child element with the given tag whose name attribute equals value, or nil if
// there is none. e may be nil.
func named(e *etree.Element, name, value string) *etree.Element {
	for _, c := range children(e, name) {
		if get(c, "name") == value {
			return c
		}
	}
	return nil
}

// get returns an attribute's value, or "" if the attribute is missing.
func get(e *etree.Element, key string) string {
	value, _ := lookup(e, key)
	return value
}

// lookup returns an attribute's value and whether the attribute exists.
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

// xmlFormat is an XML output format. `step` is the indentation for one nesting level, and `line` is written after
// each XML node.
type xmlFormat struct{ step, line string }

var (
	asRead   = xmlFormat{"", ""}     // for sending to a host, and for backups
	indented = xmlFormat{"  ", ""}   // for --getconf and --sync
	pretty   = xmlFormat{"  ", "\n"} // for files; fileText removes the empty lines
)

// write serializes an element as Python 2.6's minidom does: it sorts the attributes and keeps existing
// text nodes (docs/dev/rhcs/ccs.md, "Reading, writing, versions").
func (f xmlFormat) write(e *etree.Element) string {
	var b strings.Builder
	f.node(&b, e, "")
	return b.String()
}

// escaper escapes text, and quoter escapes attribute values. Both escape some whitespace because an XML
// parser reads a literal carriage return as a newline, and literal whitespace in an attribute value as a
// space.
var (
	escaper = strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;", ">", "&gt;", "\r", "&#13;")
	quoter  = strings.NewReplacer("&", "&amp;", "<", "&lt;", `"`, "&quot;", ">", "&gt;", "\r", "&#13;", "\n", "&#10;", "\t", "&#9;")
)

func (f xmlFormat) node(b *strings.Builder, t etree.Token, before string) {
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

func (f xmlFormat) element(b *strings.Builder, e *etree.Element, before string) {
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
		// next is the indentation that follows this text. After the last child, it is that of e's end tag.
		next := before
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

// indentOnce prefixes a text with the indentation `inner`. `next` is the indentation that the caller will
// write after the text. If an earlier write already added both indentations, they are not duplicated;
// otherwise the text would grow with every round trip.
func indentOnce(text, inner, next string) string {
	rest, begins := strings.CutPrefix(text, inner)
	rest, ends := strings.CutSuffix(rest, next)
	switch {
	case text == next:
		// The text consists only of indentation from an earlier write.
		return ""
	case begins && ends:
		return inner + rest
	}
	return inner + text
}

// sorted returns the attributes of e, sorted by name.
func sorted(e *etree.Element) []etree.Attr {
	return slices.SortedFunc(slices.Values(e.Attr), func(a, b etree.Attr) int { return strings.Compare(a.FullKey(), b.FullKey()) })
}

// fileText serializes e for a file, with each XML node on its own line.
func fileText(e *etree.Element) string {
	var b strings.Builder
	for line := range strings.Lines(pretty.write(e)) {
		if strings.TrimSpace(line) != "" {
			b.WriteString(line)
		}
	}
	return b.String()
}

// removeNamed removes the first child element with the given tag whose name attribute equals `value`. If
// there is none, it returns a refusal. `missing` is the format of the refusal's message, with one %s for
// `value`.
func removeNamed(e *etree.Element, name, value, missing string) (output string, err error) {
	c := named(e, name, value)
	if c == nil {
		return "", refuse(missing, value)
	}
	e.RemoveChild(c)
	return "", nil
}

// removeEach removes all child elements with the given tag whose name attribute equals value, and
// reports whether there were any. e may be nil.
func removeEach(e *etree.Element, name, value string) (found bool) {
	for c := named(e, name, value); c != nil; c = named(e, name, value) {
		e.RemoveChild(c)
		found = true
	}
	return found
}
