package conf

import (
	"regexp"
	"strings"
)

// prepared is a text that has been preprocessed for the XML decoder.
type prepared struct {
	text     string
	entities entities
	doctype  string // the DOCTYPE text between <! and >
	strange  bool   // the DOCTYPE cannot be parsed, or there is more than one
}

// part matches one item of an internal DTD subset.
const part = `(?:<!--(?s:.*?)-->|<\?(?s:.*?)\?>|<!(?:ENTITY|ELEMENT|ATTLIST|NOTATION)\s(?:"[^"]*"|'[^']*'|[^"'<>])*>|%[\w.:-]+;)`

var dtdPart = regexp.MustCompile(part)

// doctypeForm matches a DOCTYPE. Group 1 is the name and the optional external ID. Group 2 is the internal
// subset, including its opening bracket.
var doctypeForm = regexp.MustCompile(`^<!DOCTYPE\s+([A-Za-z_][\w.:-]*(?:\s+SYSTEM\s+` + literal + `|\s+PUBLIC\s+` + literal + `\s+` + literal + `)?)\s*` +
	`(?:(\[(?:\s*` + part + `)*)\s*\]\s*)?>$`)

const literal = `(?:"[^"]*"|'[^']*')`

var entityDecl = regexp.MustCompile(`^<!ENTITY\s+([\w.:-]+)\s+(` + literal + `)\s*>$`)

// prepare encloses each reference to a DTD-defined entity in entityMarks, so that the decoder accepts it. It
// also replaces line breaks and tabs in attribute values with spaces, which XML requires but Go's decoder
// does not do. The field doctype is formatted as libxml2 writes it, with one declaration per line.
func prepare(src string) prepared {
	p := prepared{entities: entities{}}
	var b strings.Builder
	for src != "" {
		end := 0
		switch {
		case strings.HasPrefix(src, "<!--"):
			end = after(src, "-->", 4)
		case strings.HasPrefix(src, "<![CDATA["):
			end = after(src, "]]>", 9)
		case strings.HasPrefix(src, "<?"):
			end = after(src, "?>", 2)
		case strings.HasPrefix(src, "<!DOCTYPE"):
			end = doctypeEnd(src)
			p.strange = p.strange || p.doctype != ""
			p.doctype = p.readDoctype(src[:end])
			p.strange = p.strange || p.doctype == ""
		}
		if end > 0 {
			b.WriteString(src[:end])
			src = src[end:]
			continue
		}
		part := ""
		if src[0] == '<' {
			part = src[:tagEnd(src)]
			src = src[len(part):]
			p.tag(&b, part)
			continue
		}
		part, _, _ = strings.Cut(src, "<")
		src = src[len(part):]
		b.WriteString(p.mark(part))
	}
	p.text = b.String()
	return p
}

// after returns the offset just past the first occurrence of `end` in src[from:]. If there is none, it
// returns len(src); the scanner reports that error.
func after(src, end string, from int) int {
	i := strings.Index(src[from:], end)
	if i < 0 {
		return len(src)
	}
	return from + i + len(end)
}

// tagEnd returns the end offset of the tag at the start of src. A quote opens a value only after an equals
// sign; anywhere else it is a syntax error.
func tagEnd(src string) int {
	var quote, last byte
	for i := 1; i < len(src); i++ {
		c := src[i]
		switch {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case last == '=' && (c == '"' || c == '\''):
			quote = c
		case c == '>':
			return i + 1
		case c == '<':
			return i
		}
		if strings.IndexByte(whiteSpace, c) < 0 {
			last = c
		}
	}
	return len(src)
}

// tag copies a tag to b, normalizing white space and marking entities in its attribute values.
func (p *prepared) tag(b *strings.Builder, tag string) {
	for {
		i := strings.IndexAny(tag, `"'`)
		if i < 0 {
			break
		}
		end := strings.IndexByte(tag[i+1:], tag[i])
		if end < 0 {
			break
		}
		end += i + 1
		b.WriteString(tag[:i])
		value := tag[i:end]
		// A < in the value suggests a missing quote. Keep the line breaks then, so that the error has the
		// right line number.
		if !strings.Contains(value, "<") {
			value = blanks.Replace(value)
		}
		b.WriteString(p.mark(value))
		b.WriteByte(tag[end])
		tag = tag[end+1:]
	}
	b.WriteString(tag)
}

var ownReference = regexp.MustCompile(`&([\w.:-]+);`)

// mark replaces each reference to an entity that the file defines with the name between two entityMarks.
func (p *prepared) mark(s string) string {
	if len(p.entities) == 0 {
		return s
	}
	return ownReference.ReplaceAllStringFunc(s, func(ref string) string {
		if _, ok := p.entities[ref[1:len(ref)-1]]; !ok {
			return ref
		}
		return entityMark + ref[1:len(ref)-1] + entityMark
	})
}

// doctypeEnd returns the end offset of the DOCTYPE at the start of src.
func doctypeEnd(src string) int {
	s := &scanner{src: src}
	s.doctype()
	return s.pos
}

// readDoctype records the entities that a <!DOCTYPE …> defines. It returns the normalized text between <!
// and >, or "" if the DOCTYPE cannot be parsed.
func (p *prepared) readDoctype(text string) string {
	for _, part := range dtdPart.FindAllString(text, -1) {
		m := entityDecl.FindStringSubmatch(part)
		if m == nil {
			continue
		}
		if p.entities[m[1]] == nil { // the first definition wins
			p.entities[m[1]] = &entity{literal: m[2][1 : len(m[2])-1]}
		}
	}
	m := doctypeForm.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	head := "DOCTYPE " + strings.Join(strings.Fields(m[1]), " ")
	if m[2] == "" {
		return head
	}
	var b strings.Builder
	b.WriteString(head + " [\n")
	seen := map[string]bool{}
	for _, part := range dtdPart.FindAllString(m[2][1:], -1) {
		switch m := entityDecl.FindStringSubmatch(part); {
		case m != nil && !seen[m[1]]:
			seen[m[1]] = true
			b.WriteString("<!ENTITY " + m[1] + " " + m[2] + ">\n")
		case m == nil:
			b.WriteString(part)
			if !strings.HasPrefix(part, "<!--") {
				b.WriteByte('\n')
			}
		}
	}
	b.WriteString("]")
	return b.String()
}
