package conf

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/beevik/etree"
)

// writer serializes a tree like libxml2's formatted output. An element that contains text is written
// unchanged, including its descendants. In any other element, each child is written on its own line,
// indented by two more spaces.
type writer struct {
	w       *bytes.Buffer
	charset charset
}

// charset determines how the writer outputs non-ASCII characters.
type charset int

const (
	undeclared charset = iota // as hexadecimal character references
	declared                  // verbatim; `encode` later escapes those that the encoding lacks
	ascii                     // as decimal character references
)

// deepest is the nesting level beyond which libxml2 does not increase the indentation.
const deepest = 30

// charset returns the charset for the encoding that the XML declaration names.
func (d *Editor) charset() charset {
	_, encoding, _ := d.declaration()
	switch strings.ToUpper(encoding) {
	case "":
		return undeclared
	case "US-ASCII", "ASCII":
		return ascii
	}
	return declared
}

// declaration returns the values of the file's XML declaration. version is always 1.0, and the other
// values are "" if they are absent.
func (d *Editor) declaration() (version, encoding, standalone string) {
	version = "1.0"
	for _, t := range d.tree.Child {
		if p, ok := t.(*etree.ProcInst); ok && p.Target == "xml" {
			if m := declaration.FindStringSubmatch("xml " + p.Inst); m != nil {
				return version, strings.Trim(m[3], `"'`), strings.Trim(m[5], `"'`)
			}
		}
	}
	return version, "", ""
}

func (w *writer) document(tree *etree.Document) {
	version, encoding, standalone := (&Editor{tree: tree}).declaration()
	fmt.Fprintf(w.w, `<?xml version="%s"`, version)
	if encoding != "" {
		fmt.Fprintf(w.w, ` encoding="%s"`, encoding)
	}
	if standalone != "" {
		fmt.Fprintf(w.w, ` standalone="%s"`, standalone)
	}
	w.w.WriteString("?>\n")
	for _, t := range tree.Child {
		switch t := t.(type) {
		case *etree.CharData:
			continue // white space outside the root element is dropped
		case *etree.ProcInst:
			if t.Target == "xml" {
				continue
			}
		}
		w.token(t, 0, true)
		w.w.WriteByte('\n')
	}
}

func (w *writer) indent(level int) {
	w.w.WriteString(strings.Repeat("  ", min(level, deepest)))
}

func (w *writer) token(t etree.Token, level int, format bool) {
	if format {
		w.indent(level)
	}
	switch t := t.(type) {
	case *etree.Element:
		w.element(t, level, format)
	case *etree.CharData:
		if t.IsCData() {
			w.raw("<![CDATA[" + t.Data + "]]>")
		} else {
			w.escaped(t.Data, false)
		}
	case *etree.Comment:
		w.raw("<!--" + t.Data + "-->")
	case *etree.Directive:
		w.raw("<!" + t.Data + ">")
	case *etree.ProcInst:
		w.raw("<?" + t.Target)
		if t.Inst != "" {
			w.raw(" " + t.Inst)
		}
		w.raw("?>")
	}
}

func (w *writer) element(e *etree.Element, level int, format bool) {
	w.raw("<" + e.FullTag())
	for _, own := range []bool{true, false} { // libxml2 writes namespace declarations first
		for _, a := range e.Attr {
			if own == (a.Space == "xmlns" || a.FullKey() == "xmlns") {
				w.raw(" " + a.FullKey() + `="`)
				w.escaped(a.Value, true)
				w.raw(`"`)
			}
		}
	}
	if len(e.Child) == 0 {
		w.raw("/>")
		return
	}
	w.raw(">")
	for _, t := range e.Child {
		if _, ok := t.(*etree.CharData); ok {
			format = false
		}
	}
	if format {
		w.w.WriteByte('\n')
	}
	for _, t := range e.Child {
		w.token(t, level+1, format)
		if format {
			w.w.WriteByte('\n')
		}
	}
	if format {
		w.indent(level)
	}
	w.raw("</" + e.FullTag() + ">")
}

// escaped writes text or an attribute value, escaping special characters.
func (w *writer) escaped(s string, attr bool) {
	for s != "" {
		before, rest, ok := strings.Cut(s, entityMark)
		for _, c := range before {
			switch {
			case c == '&':
				w.w.WriteString("&amp;")
			case c == '<':
				w.w.WriteString("&lt;")
			case c == '>':
				w.w.WriteString("&gt;")
			case c == '"' && attr:
				w.w.WriteString("&quot;")
			case attr && (c == '\r' || c == '\n' || c == '\t'), c == '\r' && w.charset != undeclared:
				fmt.Fprintf(w.w, "&#%d;", c)
			case c == '\r', c > 0x7F && w.charset == undeclared:
				fmt.Fprintf(w.w, "&#x%X;", c)
			default:
				w.rune(c)
			}
		}
		if !ok {
			return
		}
		name := ""
		name, s, _ = strings.Cut(rest, entityMark)
		w.raw("&" + name + ";")
	}
}

// raw writes s without escaping markup characters.
func (w *writer) raw(s string) {
	for _, c := range s {
		w.rune(c)
	}
}

// rune writes one character. In an ASCII file, a non-ASCII character becomes a character reference.
func (w *writer) rune(c rune) {
	if w.charset == ascii && c > 0x7F {
		fmt.Fprintf(w.w, "&#%d;", c)
	} else {
		w.w.WriteRune(c)
	}
}
