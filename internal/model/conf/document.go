// Package conf reads cluster.conf, checks it and writes it
// (cluster.conf reference, all sections).
//
// Three functions, three kinds of mistake:
//
//   - Parse refuses what is not well-formed XML with the root element
//     <cluster>, naming every place that is wrong, not only the first.
//   - Document.Check lists what is wrong with a well-formed file. Errors are
//     what the original let pass and what then failed when it mattered most;
//     such a file must not be pushed or started from. The rest are warnings:
//     the original took such files, and so does this suite.
//   - Config.Runnable says, in cman's words, why no node can start from a file
//     (cman, "Start-up checks and their texts").
//
// Document.Config always gives a usable Config, faults or not: where a thing
// is given twice the first counts, where a number is missing the default does.
package conf

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/beevik/etree"
)

// Document is a cluster.conf as written: comments, order, unknown elements
// and all. Unedited, its Bytes are those given to Parse.
type Document struct {
	file  string
	text  []byte
	tree  *etree.Document
	lines lines
	tags  map[*etree.Element]*tag // places of the elements that Parse saw

	indexOnce sync.Once
	index     map[[3]string]*etree.Element // for FaultAt: by element, attribute and value
}

// Parse reads the text of a cluster.conf; name is how faults call the file.
// The error is of type Faults and lists all that is not well-formed, and with
// it the errors that Check would find (a fence device misspelled), as far as
// the broken text shows them.
//
// Decode determines the encoding. A DTD is passed
// over; entities that it may define are not.
func Parse(name string, text []byte) (*Document, error) {
	src, fault := Decode(name, text)
	if fault != nil {
		return nil, Faults{*fault}
	}
	s := scan(src)
	d := &Document{file: name, text: bytes.Clone(text), lines: s.lines}
	if len(s.flaws) == 0 {
		d.tree = etree.NewDocument()
		d.tree.ReadSettings.PreserveCData = strings.Contains(src, "<![CDATA[")
		if err := d.tree.ReadFromString(unwrap(src, s.tags)); err != nil {
			return nil, Faults{d.unreadable(err)}
		}
		if !d.place(s.tags) {
			return nil, Faults{{File: name, Line: 1, Column: 1, Message: "cannot determine the element structure: expected well-formed XML"}}
		}
	} else if !s.lost {
		d.partialTree(s.tags)
	}

	var faults Faults
	for _, f := range s.flaws {
		line, column := d.lines.at(f.off)
		faults = append(faults, Fault{File: name, Line: line, Column: column, Message: f.msg})
	}
	root := d.root()
	switch {
	case root != nil && root.FullTag() != "cluster":
		line, column := d.lines.at(s.tags[0].off)
		faults = append(faults, Fault{File: name, Line: line, Column: column,
			Message: "root element is <" + root.FullTag() + ">: expected <cluster>"})
	case root != nil && len(s.flaws) > 0:
		faults = append(faults, d.Check().Errors()...)
	}
	if len(faults) > 0 {
		return nil, faults.truncated()
	}
	return d, nil
}

// blanks is what XML makes of line breaks and tabs that stand in an attribute.
var blanks = strings.NewReplacer("\r\n", " ", "\r", " ", "\n", " ", "\t", " ")

// unwrap puts blanks there: Go's reader leaves the line breaks. Those that are written as
// references stay.
func unwrap(src string, tags []tag) string {
	var b strings.Builder
	last := 0
	for _, t := range tags {
		for _, a := range t.attrs {
			if strings.ContainsAny(a.value, "\r\n\t") {
				from := a.off + len(a.key)
				from += strings.IndexAny(src[from:], `"'`) + 1
				b.WriteString(src[last:from])
				b.WriteString(blanks.Replace(a.value))
				last = from + len(a.value)
			}
		}
	}
	b.WriteString(src[last:])
	return b.String()
}

// Bytes is the file's text.
func (d *Document) Bytes() []byte { return bytes.Clone(d.text) }

// WithVersion is the file's text with another config_version and no other
// change; one that has none gets it as first attribute.
func (d *Document) WithVersion(version int) []byte {
	src := d.lines.text
	t := d.tags[d.root()]
	at := t.off + len("<"+t.name)
	text := fmt.Sprintf(`%s config_version="%d"%s`, src[:at], version, src[at:])
	for _, a := range t.attrs {
		if a.key == "config_version" {
			rest := src[a.off+len(a.key):]
			value := strings.IndexAny(rest, `"'`)
			end := strings.IndexByte(rest[value+1:], rest[value])
			text = fmt.Sprintf(`%s="%d"%s`, src[:a.off+len(a.key)], version, rest[value+1+end+1:])
		}
	}
	from, _ := detect(d.text) // Parse has decoded it
	return encode(from, []byte(text))
}

// File is the name given to Parse.
func (d *Document) File() string { return d.file }

// Check returns all faults of the file, errors and warnings, by place.
func (d *Document) Check() Faults {
	_, faults := d.Config()
	return faults
}

func (d *Document) root() *etree.Element {
	if d.tree == nil {
		return nil
	}
	return d.tree.Root()
}

// place matches the elements with the tags, both in document order.
func (d *Document) place(tags []tag) bool {
	d.tags = make(map[*etree.Element]*tag, len(tags))
	var walk func(e *etree.Element) bool
	walk = func(e *etree.Element) bool {
		i := len(d.tags)
		if i == len(tags) || tags[i].name != e.FullTag() {
			return false
		}
		d.tags[e] = &tags[i]
		for c := range e.ChildElementsSeq() {
			if !walk(c) {
				return false
			}
		}
		return true
	}
	root := d.root()
	return root != nil && walk(root) && len(d.tags) == len(tags)
}

// partialTree makes a tree of the tags of a broken text, good enough to look for
// what else is wrong with it.
func (d *Document) partialTree(tags []tag) {
	entities := strings.NewReplacer("&lt;", "<", "&gt;", ">", "&quot;", `"`, "&apos;", "'", "&amp;", "&")
	d.tree = etree.NewDocument()
	d.tags = make(map[*etree.Element]*tag, len(tags))
	elements := make([]*etree.Element, len(tags))
	for i := range tags {
		t := &tags[i]
		e := etree.NewElement(t.name)
		if t.parent >= 0 {
			elements[t.parent].AddChild(e)
		} else {
			d.tree.AddChild(e)
		}
		for _, a := range t.attrs {
			e.CreateAttr(a.key, entities.Replace(a.value))
		}
		d.tags[e], elements[i] = t, e
	}
}

// unreadable makes a fault of the XML reader's error; the scanner finds
// nearly all that it could complain of, with a better place.
func (d *Document) unreadable(err error) Fault {
	f := Fault{File: d.file, Line: 1, Column: 1, Message: err.Error() + ": expected well-formed XML"}
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		f.Line, f.Message = syntax.Line, syntax.Msg+": expected well-formed XML"
	}
	return f
}
