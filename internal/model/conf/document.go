// Package conf parses, validates and edits cluster.conf, as specified in docs/dev/rhcs/cluster.conf.md.
//
// Validation has three levels.
//
// Parse rejects text that is not well-formed XML with the root element <cluster>. It reports every error,
// not only the first.
//
// Document.Check lists the faults of a well-formed file. Errors are mistakes that RHCS accepted but that
// caused failures later, for example during fencing. A file with errors must not be pushed or used to start a
// node. Warnings are mistakes that both RHCS and Fangnetz accept.
//
// Config.Runnable reports, with cman's messages, why no node can start with a file
// (docs/dev/rhcs/cman.md, "Start-up checks and their texts").
//
// Document.Config always returns a usable Config, even if the file has faults. Of two duplicates the first
// is used, and a missing number gets its default.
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

// Document is a parsed cluster.conf that preserves comments, order and unknown elements. Bytes returns the
// exact text that was passed to Parse.
type Document struct {
	file  string
	text  []byte
	tree  *etree.Document
	lines lines
	tags  map[*etree.Element]*tag // source positions of the parsed elements

	indexOnce sync.Once
	index     map[[3]string]*etree.Element // for FaultAt; keyed by element name, attribute and value
}

// Parse parses the text of a cluster.conf. `name` is the file name to use in faults. The error has type
// Faults and lists every syntax error. The list also includes the errors that Check would find, such as a
// misspelled fence device, as far as the malformed text reveals them.
//
// Decode determines the encoding. A DTD is skipped, so references to entities that it defines are errors.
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
		if !d.matchTags(s.tags) {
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

// blanks replaces line breaks and tabs with spaces, as XML requires inside attribute values.
var blanks = strings.NewReplacer("\r\n", " ", "\r", " ", "\n", " ", "\t", " ")

// unwrap replaces line breaks and tabs in all attribute values with spaces, because Go's XML decoder does
// not. Line breaks that are written as character references are preserved.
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

// Bytes returns a copy of the file's text.
func (d *Document) Bytes() []byte { return bytes.Clone(d.text) }

// WithVersion returns the file's text with config_version set to version and nothing else changed. If the
// attribute is missing, it is added as the first attribute.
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
	from, _ := detect(d.text) // cannot fail, because Parse has decoded the text
	return encode(from, []byte(text))
}

// File returns the file name that was passed to Parse.
func (d *Document) File() string { return d.file }

// Check returns all errors and warnings for the file, sorted by position.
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

// matchTags pairs each element of the tree with its scanned tag, in document order. It reports whether the two
// sequences match.
func (d *Document) matchTags(tags []tag) bool {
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

// partialTree builds an approximate tree from the tags of a malformed text, so that Check can find further
// faults.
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

// unreadable converts an error of the XML decoder to a Fault. This is a fallback: the scanner finds nearly
// all such errors first, with a more precise position.
func (d *Document) unreadable(err error) Fault {
	f := Fault{File: d.file, Line: 1, Column: 1, Message: err.Error() + ": expected well-formed XML"}
	if syntax, ok := errors.AsType[*xml.SyntaxError](err); ok {
		f.Line, f.Message = syntax.Line, syntax.Msg+": expected well-formed XML"
	}
	return f
}
