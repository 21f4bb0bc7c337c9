package conf

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/beevik/etree"
)

// Editor is a cluster.conf that is being edited. It preserves comments, order, unknown elements, entities and
// the encoding (docs/dev/rhcs/ccs_tool.md, "Common rules of the editing commands"). Unlike Parse, Edit
// accepts a root element other than <cluster>, and entities that the file's DTD defines, because RHCS could
// edit such files.
type Editor struct {
	tree     *etree.Document
	entities entities
}

// Edit parses the text of a cluster.conf for editing. name is the file name to use in faults. The error
// has type Faults and lists every syntax error.
func Edit(name string, text []byte) (*Editor, error) {
	src, fault := Decode(name, text)
	if fault != nil {
		return nil, Faults{*fault}
	}
	src = strings.TrimPrefix(src, "\uFEFF")
	if strings.Contains(src, entityMark) || markNumber.MatchString(src) {
		return nil, Faults{{File: name, Line: 1, Column: 1, Message: "character U+10FFFF is not allowed: expected text"}}
	}
	prepared := prepare(src)
	s := scan(prepared.text)
	if offset, err := prepared.entities.resolve(prepared.text); err != nil {
		s.flaw(offset, "%v", err)
	}
	d := &Editor{tree: etree.NewDocument(), entities: prepared.entities}
	if len(s.flaws) > 0 {
		lines := newLines(prepared.text)
		var faults Faults
		for _, f := range s.flaws {
			line, column := lines.at(f.off)
			faults = append(faults, Fault{File: name, Line: line, Column: column, Message: f.msg})
		}
		return nil, faults.truncated()
	}
	if prepared.strange {
		return nil, Faults{{File: name, Line: 1, Column: 1, Message: "invalid DOCTYPE: expected a single declaration with a well-formed DTD"}}
	}
	d.tree.ReadSettings.PreserveCData = true
	if err := d.tree.ReadFromString(prepared.text); err != nil {
		return nil, Faults{(&Document{file: name}).unreadable(err)}
	}
	if d.tree.Root() == nil {
		return nil, Faults{{File: name, Line: 1, Column: 1, Message: "no element found: expected <cluster>"}}
	}
	for _, t := range d.tree.Child {
		if dir, ok := t.(*etree.Directive); ok {
			dir.Data = prepared.doctype
		}
	}
	return d, nil
}

// New returns an Editor for a configuration that has only a root element.
func New(root string, attrs ...Attr) *Editor {
	d := &Editor{tree: etree.NewDocument()}
	e := Element{d, d.tree.CreateElement(root)}
	for _, a := range attrs {
		e.Set(a.Key, a.Value)
	}
	return d
}

// Root returns the root element.
func (d *Editor) Root() Element { return Element{d, d.tree.Root()} }

// Tree returns a deep copy of the root element, with the entities that the file defines expanded.
func (d *Editor) Tree() *etree.Element {
	root := d.tree.Root().Copy()
	var expand func(e *etree.Element)
	expand = func(e *etree.Element) {
		for i := range e.Attr {
			e.Attr[i].Value = d.entities.expand(e.Attr[i].Value)
		}
		for _, c := range e.Child {
			switch c := c.(type) {
			case *etree.Element:
				expand(c)
			case *etree.CharData:
				c.Data = d.entities.expand(c.Data)
			}
		}
	}
	expand(root)
	return root
}

// Indent replaces the white space between the elements with one element per line.
func (d *Editor) Indent() { d.tree.Indent(2) }

// Bump increments config_version, as every edit must, and reports whether the attribute exists. A
// non-numeric value counts as 0.
func (d *Editor) Bump() bool {
	old, ok := d.Root().Attr("config_version")
	if ok {
		d.Root().Set("config_version", strconv.Itoa(int(int32(Atoi(old)+1))))
	}
	return ok
}

// ValidValue reports whether s is a valid attribute value: UTF-8 with only characters that XML allows.
func ValidValue(s string) bool {
	return utf8.ValidString(s) && !strings.Contains(s, entityMark) &&
		!strings.ContainsFunc(s, func(c rune) bool {
			return c < ' ' && c != '\t' && c != '\n' && c != '\r' || c == 0xFFFE || c == 0xFFFF
		})
}

var writableName = regexp.MustCompile(`^[A-Za-z_][\w.-]*$`)

// ValidName reports whether s is a valid attribute name. It accepts only ASCII names, because no agent has
// a parameter with other letters.
func ValidName(s string) bool { return writableName.MatchString(s) && s != "xmlns" }

// Element is one element of a file in an Editor.
type Element struct {
	d *Editor
	e *etree.Element
}

// Attr returns the value of an attribute and reports whether the attribute exists.
func (e Element) Attr(key string) (string, bool) {
	if a := e.e.SelectAttr(key); a != nil && a.FullKey() == key {
		return e.d.entities.expand(a.Value), true
	}
	return "", false
}

// Attrs returns all attributes in file order.
func (e Element) Attrs() []Attr {
	var attrs []Attr
	for _, a := range e.e.Attr {
		attrs = append(attrs, Attr{a.FullKey(), e.d.entities.expand(a.Value)})
	}
	return attrs
}

// Set sets an attribute. An existing attribute keeps its position, and a new one is appended. key and
// value must pass ValidName and ValidValue.
func (e Element) Set(key, value string) {
	if a := e.e.SelectAttr(key); a != nil && a.FullKey() == key {
		a.Value = value
		return
	}
	e.e.Attr = append(e.e.Attr, etree.Attr{Key: key, Value: value})
}

// Unset removes an attribute.
func (e Element) Unset(key string) {
	e.e.Attr = slices.DeleteFunc(e.e.Attr, func(a etree.Attr) bool { return a.FullKey() == key })
}

// Text returns the element's text before its first child element.
func (e Element) Text() string { return e.d.entities.expand(e.e.Text()) }

// All returns the child elements with the given name, in file order.
func (e Element) All(name string) []Element {
	var all []Element
	for c := range e.e.ChildElementsSeq() {
		if c.FullTag() == name {
			all = append(all, Element{e.d, c})
		}
	}
	return all
}

// First follows a path of element names, taking the first matching child at each level. It reports whether
// the whole path exists.
func (e Element) First(path ...string) (Element, bool) {
	for _, name := range path {
		all := e.All(name)
		if len(all) == 0 {
			return Element{}, false
		}
		e = all[0]
	}
	return e, true
}

// Find returns the first child element with the given name whose attribute key equals value.
func (e Element) Find(name, key, value string) (Element, bool) {
	all := e.All(name)
	i := slices.IndexFunc(all, func(c Element) bool {
		got, ok := c.Attr(key)
		return ok && got == value
	})
	if i < 0 {
		return Element{}, false
	}
	return all[i], true
}

// Add appends a child element.
func (e Element) Add(name string, attrs ...Attr) Element {
	c := Element{e.d, e.e.CreateElement(name)}
	for _, a := range attrs {
		c.Set(a.Key, a.Value)
	}
	return c
}

// AddLine is Add, but puts the child on a line of its own, also in a file whose formatting is preserved.
func (e Element) AddLine(name string, attrs ...Attr) Element {
	outer := indentation(e.e)
	inner := outer + "\t"
	if siblings := e.e.ChildElements(); len(siblings) > 0 && indentation(siblings[0]) != "" {
		inner = indentation(siblings[0])
	}
	if outer == "" && inner == "\t" { // the writer formats a file without line breaks
		return e.Add(name, attrs...)
	}
	if last := len(e.e.Child) - 1; last >= 0 && lineStart(e.e.Child[last]) != "" {
		outer = lineStart(e.e.RemoveChildAt(last))
	}
	e.e.CreateText(inner)
	c := e.Add(name, attrs...)
	e.e.CreateText(outer)
	return c
}

// indentation returns the line break and the white space before an element, or "" if it does not begin a line.
func indentation(e *etree.Element) string {
	if e.Index() < 1 {
		return ""
	}
	return lineStart(e.Parent().Child[e.Index()-1])
}

// lineStart returns the last line break of a token and what follows it, or "" unless the token is such white space.
func lineStart(t etree.Token) string {
	text, ok := t.(*etree.CharData)
	if !ok || strings.TrimSpace(text.Data) != "" || !strings.Contains(text.Data, "\n") {
		return ""
	}
	return text.Data[strings.LastIndex(text.Data, "\n"):]
}

// MoveBefore puts the element in front of a sibling.
func (e Element) MoveBefore(sibling Element) {
	parent := e.e.Parent()
	parent.RemoveChild(e.e)
	parent.InsertChildAt(sibling.e.Index(), e.e)
}

// Remove removes the element from its parent. The surrounding white space is kept.
func (e Element) Remove() {
	parent := e.e.Parent()
	i := e.e.Index()
	parent.RemoveChildAt(i)
	// Merge the text nodes that the removal has made adjacent.
	if i > 0 && i < len(parent.Child) {
		before, ok1 := parent.Child[i-1].(*etree.CharData)
		after, ok2 := parent.Child[i].(*etree.CharData)
		if ok1 && ok2 && !before.IsCData() && !after.IsCData() {
			text := before.Data + after.Data
			parent.RemoveChildAt(i)
			before.SetData(text)
		}
	}
}

// Bytes returns the text of the file in the file's encoding.
func (d *Editor) Bytes() []byte {
	var b bytes.Buffer
	w := &writer{w: &b, charset: d.charset()}
	w.document(d.tree)
	_, name, _ := d.declaration()
	to, err := Encoding(name)
	// A file with an unsupported declared encoding was readable only because its first bytes overrode the
	// declaration. Write such a file as UTF-32 with a byte order mark.
	if err != nil {
		to = signatures[0].encoding
	}
	return encode(to, b.Bytes())
}

// KnownAttr reports whether the grammar allows attribute key in the named element.
func KnownAttr(element, key string) bool {
	r := rule(element)
	return r != nil && r.knows(key)
}

// Walk calls visit for e and all elements below it, in file order.
func (e Element) Walk(visit func(Element)) {
	visit(e)
	for c := range e.e.ChildElementsSeq() {
		Element{e.d, c}.Walk(visit)
	}
}

// Name returns the element's name.
func (e Element) Name() string { return e.e.FullTag() }

// Elements returns all child elements in file order.
func (e Element) Elements() []Element {
	var all []Element
	for c := range e.e.ChildElementsSeq() {
		all = append(all, Element{e.d, c})
	}
	return all
}
