package conf

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
)

// Complaints returns the error messages that libxml2 2.9.14, the XML parser of RHCS, prints for a file's
// text. err is the error from Parse. If the libxml2 messages cannot be reproduced, the result is the text of
// err.
func Complaints(file string, text []byte, err error) string {
	// A NUL among the first four bytes means UTF-16 or UTF-32, which must be converted to UTF-8.
	if bytes.IndexByte(text[:min(4, len(text))], 0) >= 0 {
		text = Portable(text)
	}
	if OverLimit(text) {
		return err.Error() + "\n"
	}
	x := &xmlReader{file: file, src: string(text), line: 1}
	x.document()
	if x.out.Len() == 0 {
		return err.Error() + "\n"
	}
	return x.out.String()
}

// xmlReader emulates libxml2's parser in order to report the same errors. It also recovers from each error
// as libxml2 does, because the recovery determines the subsequent messages. It builds no tree.
type xmlReader struct {
	file   string
	src    string
	pos    int
	base   int // text before this offset is not shown in messages
	line   int
	open   []xmlTag // the open elements, outermost first
	out    strings.Builder
	latin1 bool // invalid UTF-8 was reported, so the rest is read as ISO-8859-1
	halted bool
	count  int // number of messages so far
}

type xmlTag struct {
	name string
	line int
}

func (x *xmlReader) peek(off int) byte {
	if i := x.pos + off; i < len(x.src) && !x.halted {
		return x.src[i]
	}
	return 0
}

func (x *xmlReader) at(s string) bool { return !x.halted && strings.HasPrefix(x.src[x.pos:], s) }

func (x *xmlReader) skip(n int) {
	x.line += strings.Count(x.src[x.pos:x.pos+n], "\n")
	x.pos += n
}

func (x *xmlReader) blanks() bool {
	from := x.pos
	for b := x.peek(0); b == ' ' || b == '\t' || b == '\r' || b == '\n'; b = x.peek(0) {
		x.skip(1)
	}
	return x.pos > from
}

// complain prints an error message, the source line, and a caret under the current position.
func (x *xmlReader) complain(format string, args ...any) { x.print("error", format, args...) }

func (x *xmlReader) print(level, format string, args ...any) {
	const widest = 80
	if x.count++; x.count > maxErrors {
		return
	}
	fmt.Fprintf(&x.out, "%s:%d: parser %s : %s\n", x.file, x.line, level, fmt.Sprintf(format, args...))
	start := x.pos
	isEnd := func(i int) bool { return i < len(x.src) && (x.src[i] == '\n' || x.src[i] == '\r') }
	for start > x.base && isEnd(start) {
		start--
	}
	for n := 1; n < widest+1 && start > x.base && !isEnd(start); n++ {
		start--
	}
	if isEnd(start) {
		start++
	}
	column := x.pos - start
	end := start
	for end < len(x.src) && !isEnd(end) && end-start < widest {
		end++
	}
	shown := x.src[min(start, end):end]
	x.out.WriteString(shown + "\n")
	for i := 0; i < column && i < widest-1 && i < len(shown); i++ {
		if shown[i] == '\t' {
			x.out.WriteByte('\t')
		} else {
			x.out.WriteByte(' ')
		}
	}
	x.out.WriteString("^\n")
}

// char returns the character at pos and its width in bytes; the width is 0 at the end of the text. Invalid
// UTF-8 is reported once, and the rest of the text is then read as ISO-8859-1.
func (x *xmlReader) char() (rune, int) {
	b := x.peek(0)
	switch {
	case x.halted || x.pos >= len(x.src):
		return 0, 0
	case b < 0x80 || x.latin1:
		return rune(b), 1
	}
	r, n := utf8.DecodeRuneInString(x.src[x.pos:])
	if r == utf8.RuneError && n == 1 {
		// With fewer than four bytes left, libxml2 waits for more input and reports no encoding error.
		if len(x.src)-x.pos < 4 {
			return 0, 0
		}
		x.latin1 = true
		x.complain("Input is not proper UTF-8, indicate encoding !\nBytes: 0x%02X 0x%02X 0x%02X 0x%02X", b, x.peek(1), x.peek(2), x.peek(3))
		return rune(b), 1
	}
	return r, n
}

func isNameStart(r rune) bool {
	return r == '_' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= 0xC0 && r != 0xD7 && r != 0xF7
}

func (x *xmlReader) name() string {
	from := x.pos
	for {
		r, n := x.char()
		if n == 0 || !isNameStart(r) && r != ':' && (x.pos == from || r != '-' && r != '.' && r != 0xB7 && (r < '0' || r > '9')) {
			return x.src[from:x.pos]
		}
		x.skip(n)
	}
}

func (x *xmlReader) document() {
	if strings.HasPrefix(x.src, "\uFEFF") {
		x.pos = len("\uFEFF")
	}
	if x.src[x.pos:] == "" {
		x.complain("Document is empty")
		return
	}
	if x.at("<?xml") && strings.IndexByte(" \t\r\n", x.peek(5)) >= 0 && !x.declaration() {
		return
	}
	x.misc()
	if x.at("<!DOCTYPE") {
		x.doctype()
		x.misc()
	}
	if x.peek(0) != '<' {
		x.complain("Start tag expected, '<' not found")
		return
	}
	x.element()
	x.misc()
	if !x.halted && x.pos < len(x.src) {
		x.complain("Extra content at the end of the document")
	}
}

// externalID matches the external ID that may follow the name in a DOCTYPE.
var externalID = regexp.MustCompile(`^(SYSTEM|PUBLIC\s+("[^"]*"|'[^']*'))\s+("[^"]*"|'[^']*')`)

// doctype reads a DOCTYPE declaration. It skips the internal subset in brackets.
func (x *xmlReader) doctype() {
	x.skip(len("<!DOCTYPE"))
	x.blanks()
	if x.name() == "" {
		x.complain("xmlParseDocTypeDecl : no DOCTYPE name !")
	}
	x.blanks()
	x.skip(len(externalID.FindString(x.src[x.pos:])))
	x.blanks()
	if end := strings.IndexByte(x.src[x.pos:], ']'); end >= 0 && x.at("[") {
		x.skip(end + 1)
		x.blanks()
	}
	if x.peek(0) != '>' {
		x.complain("DOCTYPE improperly terminated")
	}
	x.skip(min(1, len(x.src)-x.pos))
}

// These patterns match the part of each XML declaration value that libxml2 consumes. A version without a
// dot matches, but is then reported as malformed.
var (
	versionValue    = regexp.MustCompile(`^[0-9](\.[0-9]*)?`)
	encodingValue   = regexp.MustCompile(`^[A-Za-z][\w.-]*`)
	standaloneValue = regexp.MustCompile(`^(yes|no)`)
)

// declaration reads the XML declaration. It reports false if an unsupported encoding stops the parser.
func (x *xmlReader) declaration() bool {
	x.skip(len("<?xml"))
	switch version, _ := x.declared("version", versionValue); {
	case !strings.Contains(version, "."):
		x.complain("Malformed declaration expecting version")
	case version != "1.0":
		x.print("warning", "Unsupported version '%s'", version)
	}
	x.needBlank()
	if encoding, closed := x.declared("encoding", encodingValue); closed && encoding != "" && !x.decode(encoding) {
		return false
	}
	x.declared("standalone", standaloneValue)
	x.blanks()
	if x.at("?>") {
		x.skip(2)
		return true
	}
	x.complain("parsing XML declaration: '?>' expected")
	if end := strings.IndexByte(x.src[x.pos:], '>'); end >= 0 {
		x.pos += end + 1 // Do not call x.skip: libxml2 does not count the lines that it skips here.
	} else {
		x.pos = len(x.src)
	}
	return true
}

// needBlank reports an error unless the declaration ends here or white space follows.
func (x *xmlReader) needBlank() {
	if !x.at("?>") && strings.IndexByte(" \t\r\n", x.peek(0)) < 0 {
		x.complain("Blank needed here")
	}
}

// declared reads one attribute of the XML declaration, in the form word="value". The boolean result is true
// if the attribute was present and had its closing quote.
func (x *xmlReader) declared(word string, form *regexp.Regexp) (value string, closed bool) {
	x.blanks()
	if !x.at(word) {
		return "", false
	}
	x.skip(len(word))
	x.blanks()
	if x.peek(0) != '=' {
		x.complain("expected '='")
		return "", false
	}
	x.skip(1)
	x.blanks()
	quote := x.peek(0)
	if quote != '"' && quote != '\'' {
		x.complain(`String not started expecting ' or "`)
		return "", false
	}
	x.skip(1)
	value = form.FindString(x.src[x.pos:])
	switch {
	case value != "":
	case word == "encoding":
		x.complain("Invalid XML encoding name")
	case word == "standalone":
		x.complain("standalone accepts only 'yes' or 'no'")
	}
	x.skip(len(value))
	if x.peek(0) != quote {
		x.complain(`String not closed expecting " or '`)
		return value, false
	}
	x.skip(1)
	return value, true
}

// decode switches to the named encoding for the rest of the text, and reports whether that encoding is
// supported.
func (x *xmlReader) decode(name string) bool {
	from, err := Encoding(name)
	if err != nil {
		x.complain("Unsupported encoding %s", name)
		return false
	}
	if from != encoding.Nop { // convert the rest to UTF-8, for parsing and for display
		rest, _ := from.NewDecoder().String(x.src[x.pos:]) // invalid bytes are replaced
		x.src, x.base = x.src[:x.pos]+rest, x.pos
	}
	return true
}

// misc skips white space, comments and processing instructions.
func (x *xmlReader) misc() {
	for {
		x.blanks()
		switch {
		case x.at("<?"):
			x.instruction()
		case x.at("<!--"):
			x.comment()
		default:
			return
		}
	}
}
