package conf

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// tag is one start tag, as far as it could be read.
type tag struct {
	name   string
	off    int // offset of the opening <
	parent int // index of the enclosing tag; -1 if there is none
	attrs  []tagAttr
	text   []textRun // text directly inside the element
	broken bool      // an error was reported for this tag, which suppresses the error for a missing end tag
	secret bool      // the quoting is broken, so an apparent attribute name may be part of a password
}

// tagAttr is one attribute of a tag. Entities in its value are not expanded.
type tagAttr struct {
	key, value string
	off        int // offset of the key
}

// textRun is text between tags, without leading white space.
type textRun struct {
	off  int
	text string
}

// flaw is an XML syntax error at a byte offset.
type flaw struct {
	off int
	msg string
}

// scanner reads the tags of an XML text. It continues after each syntax error, so that one pass finds them
// all. It supports only the part of XML 1.0 that cluster.conf needs: there are no custom entities, and the
// caller handles encodings.
//
// A text without flaws is well-formed. scanner.tags then has one entry per element, in document order, with
// the element's position.
type scanner struct {
	src             string
	lines           lines
	pos             int
	tags            []tag
	open            []int // indexes of the tags that enclose pos
	comments        []Span
	flaws           []flaw
	textOutsideRoot bool // text outside the root was reported
	lost            bool // part of the text could not be read: tags or attributes are missing
	overLimit       bool // the scan stopped because a limit was exceeded
}

// whiteSpace lists the white space characters of XML.
const whiteSpace = " \t\r\n"

// declaration matches the text between <? and ?> of a valid XML declaration.
var declaration = regexp.MustCompile(`^xml\s+version\s*=\s*("1\.0"|'1\.0')` +
	`(\s+encoding\s*=\s*("[A-Za-z][\w.-]*"|'[A-Za-z][\w.-]*'))?(\s+standalone\s*=\s*("(yes|no)"|'(yes|no)'))?\s*$`)

// reference matches the entity and character references that are valid without a DTD.
var reference = regexp.MustCompile(`^&(amp|lt|gt|quot|apos|#[0-9]+|#x[0-9A-Fa-f]+);`)

func scan(src string) *scanner {
	s := &scanner{src: src, lines: newLines(src)}
	s.characters()
	s.markup()
	return s
}

// markup reads the whole text.
func (s *scanner) markup() {
	s.pos = len(s.src) - len(strings.TrimPrefix(s.src, "\uFEFF"))
	start := s.pos
	for s.pos < len(s.src) {
		rest := s.src[s.pos:]
		switch {
		case len(s.flaws) > maxErrors:
			s.lost = true
			return
		case rest[0] != '<':
			s.text()
		case strings.HasPrefix(rest, "<!--"):
			s.comment()
		case strings.HasPrefix(rest, "<![CDATA["):
			if len(s.open) == 0 {
				s.outside(s.pos)
			}
			s.skip("]]>", "CDATA section")
		case strings.HasPrefix(rest, "<!"):
			s.doctype()
		case strings.HasPrefix(rest, "<?"):
			s.instruction(start)
		case strings.HasPrefix(rest, "</"):
			s.end()
		default:
			s.start()
		}
	}
	for len(s.open) > 0 {
		s.unclosed("the end of the file")
	}
	if len(s.tags) == 0 {
		s.flaw(len(s.src), "no element found: expected <cluster>")
	}
}

func (s *scanner) flaw(off int, format string, args ...any) {
	if len(s.flaws) <= maxErrors {
		s.flaws = append(s.flaws, flaw{off, fmt.Sprintf(format, args...) + characterHint(s.src, off)})
	}
}

func (s *scanner) line(off int) int {
	line, _ := s.lines.at(off)
	return line
}

// characters reports characters that XML does not allow, once for each consecutive sequence.
func (s *scanner) characters() {
	bad := false
	for i, c := range s.src {
		was := bad
		bad = false
		switch {
		case c == utf8.RuneError && !strings.HasPrefix(s.src[i:], "\uFFFD"):
			if bad = true; !was {
				s.flaw(i, "byte 0x%02x is not UTF-8: expected UTF-8, or the file's encoding in the XML declaration", s.src[i])
			}
		case c < ' ' && c != '\n' && c != '\r' && c != '\t', c == 0xFFFE, c == 0xFFFF:
			if bad = true; !was {
				s.flaw(i, "character %U is not allowed in XML: expected text", c)
			}
		}
	}
}

// text reads up to the next tag.
func (s *scanner) text() {
	part, _, _ := strings.Cut(s.src[s.pos:], "<")
	rest := strings.TrimLeft(part, whiteSpace)
	switch off := s.pos + len(part) - len(rest); {
	case rest == "":
	case len(s.open) == 0:
		s.outside(off)
	default:
		if t := &s.tags[s.open[len(s.open)-1]]; len(t.text) < maxErrors {
			t.text = append(t.text, textRun{off, rest})
		}
		s.references(s.pos, part)
		if i := strings.Index(part, "]]>"); i >= 0 {
			s.flaw(s.pos+i, "]]> outside a CDATA section: expected ]]&gt;")
		}
	}
	s.pos += len(part)
}

// outside reports text outside the root element, at most once.
func (s *scanner) outside(off int) {
	if !s.textOutsideRoot {
		s.textOutsideRoot = true
		s.flaw(off, "text outside the root element: expected only <cluster> … </cluster>")
	}
}

// references reports each & in part that does not start a valid reference. off is the offset of part.
func (s *scanner) references(off int, part string) {
	for i := 0; ; i++ {
		next := strings.IndexByte(part[i:], '&')
		if next < 0 {
			return
		}
		i += next
		if !reference.MatchString(part[i:]) {
			s.flaw(off+i, "unescaped &: expected &amp; &lt; &gt; &quot; &apos; or a character reference")
		}
	}
}

// typographicEnd matches the dashes and arrows that word processors substitute for -->.
var typographicEnd = regexp.MustCompile(`[\x{2010}-\x{2015}\x{2212}]>|→`)

func (s *scanner) comment() {
	from := s.pos
	body := s.src[s.pos+len("<!--"):]
	end := strings.Index(body, "-->")
	i := strings.Index(body, "--")
	if i != end || end < 0 {
		if before, _, _ := strings.Cut(body, "--"); typographicEnd.MatchString(before) {
			s.flaw(from+len("<!--")+typographicEnd.FindStringIndex(before)[0], "this does not end the comment: expected -->")
		}
	}
	if i >= 0 && i < end {
		s.flaw(from+len("<!--")+i, "-- inside a comment: expected --> (comments cannot be nested)")
	}
	s.skip("-->", "comment")
	s.comments = append(s.comments, Span{From: from, To: s.pos})
}

// skip advances past a construct that starts at pos and ends with the delimiter `close`. It reports whether
// the delimiter was found.
func (s *scanner) skip(close, what string) bool {
	head := 2
	if close == "-->" {
		head = len("<!--")
	}
	end := strings.Index(s.src[s.pos+head:], close)
	if end < 0 {
		s.flaw(s.pos, "%s is not terminated: expected %s", what, close)
		s.pos, s.lost = len(s.src), true
		return false
	}
	s.pos += head + end + len(close)
	return true
}

// doctype skips <!DOCTYPE …> without interpreting the DTD.
func (s *scanner) doctype() {
	if !strings.HasPrefix(s.src[s.pos:], "<!DOCTYPE") || len(s.tags) > 0 {
		s.flaw(s.pos, "invalid markup after <!: expected a comment <!-- … --> or an element")
		s.pos += len("<!")
		return
	}
	depth, quote := 0, rune(0)
	for i, c := range s.src[s.pos:] {
		switch {
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case c == '<' || c == '[':
			depth++
		case c == ']':
			depth--
		case c == '>':
			if depth--; depth <= 0 {
				s.pos += i + 1
				return
			}
		}
	}
	s.flaw(s.pos, "DOCTYPE is not terminated: expected >")
	s.pos, s.lost = len(s.src), true
}

// instruction skips <? … ?>. `start` is the only offset at which an XML declaration is allowed.
func (s *scanner) instruction(start int) {
	from := s.pos
	if !s.skip("?>", "<?") {
		return
	}
	body := s.src[from+len("<?") : s.pos-len("?>")]
	switch target := name(body); {
	case target == "", len(target) < len(body) && strings.IndexByte(whiteSpace, body[len(target)]) < 0:
		s.flaw(from, "<? must be followed by a name and a space: expected <?xml version=\"1.0\"?>")
	case !strings.EqualFold(target, "xml"):
	case from != start:
		s.flaw(from, "XML declaration is not at the start: expected it as the first characters of the file")
	case !declaration.MatchString(body):
		s.flaw(from, "invalid XML declaration: expected <?xml version=\"1.0\"?>")
	}
}

// end reads an end tag.
func (s *scanner) end() {
	from := s.pos
	n := name(s.src[from+len("</"):])
	s.pos += len("</") + len(n)
	s.blanks()
	switch {
	case n == "":
		s.flaw(from, "</ without a name: expected </%s>", s.innermost())
	case s.peek() != '>':
		s.flaw(from, "tag </%s has no >: expected >", n)
	}
	if s.peek() == '>' {
		s.pos++
	}
	if n == "" {
		return
	}
	for depth := len(s.open) - 1; depth >= 0; depth-- {
		if s.tags[s.open[depth]].name == n {
			for len(s.open) > depth+1 {
				s.unclosed(fmt.Sprintf("</%s> on line %d", n, s.line(from)))
			}
			s.open = s.open[:depth]
			return
		}
	}
	if in := s.innermost(); in != "" {
		s.flaw(from, "</%s> closes no open element: expected </%s>", n, in)
	} else {
		s.flaw(from, "</%s> closes no open element: expected no closing tag", n)
	}
}

// innermost returns the name of the element that encloses pos, or "" outside the root.
func (s *scanner) innermost() string {
	if len(s.open) == 0 {
		return ""
	}
	return s.tags[s.open[len(s.open)-1]].name
}

// unclosed reports that the end tag of the innermost element is missing, and closes that element.
func (s *scanner) unclosed(before string) {
	t := s.tags[s.open[len(s.open)-1]]
	s.open = s.open[:len(s.open)-1]
	if !t.broken {
		s.flaw(t.off, "<%s> is not closed: expected </%s> before %s", t.name, t.name, before)
	}
}

// name returns the XML name that src starts with.
func name(src string) string {
	for i, c := range src {
		switch {
		case c == '_' || c == ':' || unicode.IsLetter(c):
		case i > 0 && (c == '-' || c == '.' || c == '·' || unicode.IsDigit(c) || unicode.Is(unicode.Mn, c)):
		default:
			return src[:i]
		}
	}
	return src
}

func (s *scanner) peek() byte {
	if s.pos < len(s.src) {
		return s.src[s.pos]
	}
	return 0
}

// blanks skips white space and reports whether there was any.
func (s *scanner) blanks() bool {
	from := s.pos
	for s.pos < len(s.src) && strings.IndexByte(whiteSpace, s.src[s.pos]) >= 0 {
		s.pos++
	}
	return s.pos > from
}
