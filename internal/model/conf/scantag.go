package conf

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// start reads a start tag, or reports an error if the < at pos does not begin one.
func (s *scanner) start() {
	from := s.pos
	n := name(s.src[from+1:])
	if n == "" {
		s.flaw(from, "unescaped <: expected an element name after it, or &lt;")
		s.pos++
		return
	}
	if strings.HasPrefix(s.src[from+1+len(n):], "=") {
		// The element name is missing, as in <expected_votes="1" …/>.
		s.pos = from + 1
		var t tag
		s.attributes(&t)
		what := "<" + n + "="
		if len(t.attrs) > 0 && isNumber(t.attrs[0].value) && !strings.Contains(n, "pass") {
			what += `"` + t.attrs[0].value + `"`
		}
		for _, a := range t.attrs {
			s.lost = s.lost || a.key == "name" // the skipped element had a name, so references to it must not be reported as errors
		}
		s.flaw(from, "%s is not an element: expected an element's name after <, found attribute %s", what, n)
		return
	}
	s.pos = from + 1 + len(n)
	t := tag{name: n, off: from, parent: -1}
	switch {
	case len(s.open) > 0:
		t.parent = s.open[len(s.open)-1]
	case len(s.tags) > 0:
		s.flaw(from, "<%s> follows the end of the root element <%s>: expected nothing more", n, s.tags[0].name)
	}
	empty := s.attributes(&t)
	s.tags = append(s.tags, t)
	switch {
	case len(s.tags) > maxElements:
		s.exceed(from, "the file has too many elements: the limit is %d", maxElements)
	case len(s.open) == maxDepth:
		s.exceed(from, "elements are nested too deeply: the nesting limit is %d levels", maxDepth)
	case !empty:
		s.open = append(s.open, len(s.tags)-1)
	}
}

// attributes reads the rest of a start tag into t. It reports whether the tag ended with />, or must be
// treated as if it had.
func (s *scanner) attributes(t *tag) (empty bool) {
	for {
		s.blanks()
		rest := s.src[s.pos:]
		switch {
		case len(t.attrs) > maxAttributes:
			s.exceed(t.off, "<%s> has too many attributes: the limit is %d", t.name, maxAttributes)
			return true
		case rest == "":
			s.unended(t, "the end of the file")
			return false
		case rest[0] == '>':
			s.pos++
			return false
		case strings.HasPrefix(rest, "/>"):
			s.pos += len("/>")
			return true
		case rest[0] == '<':
			s.unended(t, "the next <")
			return false
		}
		key := name(rest)
		if key == "" {
			junk := strings.IndexAny(rest[1:], " \t\r\n<>/=") + 1
			if junk == 0 {
				junk = len(rest)
			}
			c, _ := utf8.DecodeRuneInString(rest) // quote only one character: the text may be part of a password
			s.flaw(s.pos, "%q does not start an attribute: expected name=\"value\", > or />", c)
			s.pos += junk
			continue
		}
		if before := s.src[s.pos-1]; before == '"' || before == '\'' {
			s.flaw(s.pos, "text follows a closing quote: expected a space, > or />")
			t.secret = true
			if !strings.HasPrefix(rest[len(key):], "=") {
				s.pos += len(key)
				continue
			}
		}
		if s.attribute(t, key) {
			return t.broken && strings.HasSuffix(s.src[:s.pos], "/>")
		}
	}
}

// unended reports a start tag that is cut off by the next tag or the end of the file.
func (s *scanner) unended(t *tag, before string) {
	if t.broken || t.name == "" {
		return // An error has already been reported for this tag.
	}
	t.broken = true
	if s.pos < len(s.src) {
		s.flaw(t.off, "tag <%s has no >: expected > before %s, on line %d", t.name, before, s.line(s.pos))
		return
	}
	s.flaw(t.off, "tag <%s has no >: expected > before %s", t.name, before)
}

// attribute reads one attribute, whose key starts at pos. It reports whether it has also consumed the end of
// the tag, which happens if the value has no closing quote.
func (s *scanner) attribute(t *tag, key string) (ended bool) {
	at, label := s.pos, "attribute "+key
	if t.secret {
		label = "this attribute"
	}
	for _, a := range t.attrs {
		if a.key == key {
			s.flaw(at, "%s appears twice: expected it once", label)
			break
		}
	}
	s.pos += len(key)
	s.blanks()
	if s.peek() != '=' {
		s.lost = true
		s.flaw(at, "%s has no value: expected name=\"value\"", label)
		return false
	}
	s.pos++
	s.blanks()
	quote := s.peek()
	if quote != '"' && quote != '\'' {
		s.lost, t.secret = true, true
		s.flaw(s.pos, "value of %s is not quoted: expected \" or ' after =", label)
		s.word()
		return false
	}
	s.pos++
	from := s.pos
	end := strings.IndexByte(s.src[from:], quote)
	if end < 0 {
		end = len(s.src) - from
	}
	value := s.src[from : from+end]
	if next := tagAhead(value); next >= 0 || from+end == len(s.src) {
		// The closing quote is missing; any quote that was found belongs to a later tag.
		if next >= 0 {
			value = value[:next]
		}
		s.flaw(at, "value of %s has no closing quote: expected %c before line %d ends",
			label, quote, s.line(at))
		t.broken, s.lost = true, true
		if i := strings.IndexByte(value, '>'); i >= 0 {
			s.pos = from + i + 1
			return true
		}
		s.pos = from + len(value)
		return false
	}
	if next := swallowedAttribute(value, s.src[from+end+1:]); next >= 0 {
		// The quote that was found opens the value of the next attribute.
		s.flaw(at, "value of %s has no closing quote: expected %c before the next attribute", label, quote)
		s.lost, t.secret = true, true
		s.pos = from + next
		return false
	}
	if i := strings.IndexByte(value, '<'); i >= 0 {
		s.flaw(from+i, "value of %s contains <: expected &lt;", label)
	}
	s.references(from, value)
	t.attrs = append(t.attrs, tagAttr{key, value, at})
	s.pos = from + end + 1
	return false
}

// attributeStart matches the name and the = of an attribute, at the end of a text.
var attributeStart = regexp.MustCompile(`\s[\pL_][\pL\d_.:-]*\s*=\s*$`)

// swallowedAttribute returns the offset in a value at which the next attribute appears to start, or -1. `after` is the
// text after the quote that has ended the value.
func swallowedAttribute(value, after string) int {
	if after == "" || strings.IndexByte(whiteSpace+">", after[0]) >= 0 || strings.HasPrefix(after, "/>") {
		return -1
	}
	if at := attributeStart.FindStringIndex(value); at != nil {
		return at[0]
	}
	return -1
}

// word skips an unquoted value.
func (s *scanner) word() {
	for s.pos < len(s.src) && strings.IndexByte(" \t\r\n<>", s.src[s.pos]) < 0 &&
		!strings.HasPrefix(s.src[s.pos:], "/>") {
		s.pos++
	}
}

// tagAhead returns the offset in an attribute value at which another tag appears to start, or -1. A <
// counts as the start of a tag if a name, / or ! follows it, and a > or a line break occurs before it. Any
// other < is assumed to be text.
func tagAhead(value string) int {
	for i := 0; ; i++ {
		next := strings.IndexByte(value[i:], '<')
		if next < 0 {
			return -1
		}
		i += next
		after := value[i+1:]
		if strings.ContainsAny(value[:i], ">\n") && (name(after) != "" || strings.HasPrefix(after, "/") || strings.HasPrefix(after, "!")) {
			return i
		}
	}
}
