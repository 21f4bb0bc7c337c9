package conf

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// signatures lists the leading bytes that identify a UTF-16 or UTF-32 text, in which the XML declaration is
// not ASCII (XML 1.0, appendix F).
var signatures = []struct {
	prefix   string
	encoding encoding.Encoding
}{
	{"\xFF\xFE\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)},
	{"\x00\x00\xFE\xFF", utf32.UTF32(utf32.BigEndian, utf32.UseBOM)},
	{"\xFF\xFE", unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
	{"\xFE\xFF", unicode.UTF16(unicode.BigEndian, unicode.UseBOM)},
	{"<\x00", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\x00<", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// encodingAliases are names that iconv accepts and the IANA index does not resolve.
var encodingAliases = map[string]string{
	"GB2312": "GBK", "EUC-CN": "GBK", "SJIS": "Shift_JIS", "SHIFT-JIS": "Shift_JIS", "CP932": "Shift_JIS", "WINDOWS-31J": "Shift_JIS",
	"CP949": "EUC-KR", "CP950": "Big5", "LATIN-1": "ISO-8859-1", "LATIN9": "ISO-8859-15", "TIS-620": "windows-874",
}

var encodingSpellings = strings.NewReplacer("CP125", "windows-125", "ISO8859", "ISO-8859")

// Encoding returns the encoding that an XML declaration names. UTF-8 and ASCII give encoding.Nop.
func Encoding(name string) (encoding.Encoding, error) {
	upper := strings.ToUpper(name)
	switch upper {
	case "", "UTF-8", "UTF8", "US-ASCII", "ASCII":
		return encoding.Nop, nil
	case "UTF-32":
		return signatures[0].encoding, nil
	}
	if found, _ := ianaindex.IANA.Encoding(cmp.Or(encodingAliases[upper], encodingSpellings.Replace(upper))); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("encoding %s is not supported: convert the file to UTF-8", name)
}

var declaredEncoding = regexp.MustCompile(`^(\x{FEFF}?<\?xml\s[^>]*?encoding\s*=\s*["'])([A-Za-z][\w.-]*)(["'])`)

// detect returns the encoding of a text. A match in signatures overrides the XML declaration, because text
// editors do not update the declaration when they convert a file.
func detect(text []byte) (encoding.Encoding, error) {
	for _, s := range signatures {
		if bytes.HasPrefix(text, []byte(s.prefix)) {
			return s.encoding, nil
		}
	}
	m := declaredEncoding.FindSubmatch(text)
	if m == nil {
		return encoding.Nop, nil
	}
	declared, err := Encoding(string(m[2]))
	if err != nil {
		return nil, err
	}
	if head, _ := declared.NewDecoder().Bytes(m[0]); !bytes.Equal(head, m[0]) {
		return nil, fmt.Errorf("the file is not in the declared encoding %s: correct the XML declaration", m[2])
	}
	return declared, nil
}

// Decode converts text to UTF-8, and leaves the XML declaration unchanged. `name` is the file name for errors.
func Decode(name string, text []byte) (string, *Fault) {
	from, err := detect(text)
	switch {
	case len(text) > MaxSize:
		err = ErrTooLarge
	case from == encoding.Nop:
		return string(text), nil
	case err == nil:
		text, err = from.NewDecoder().Bytes(text)
	}
	if err != nil {
		return "", &Fault{File: name, Line: 1, Column: 1, Message: err.Error()}
	}
	src := string(text)
	if bad := strings.IndexRune(src, utf8.RuneError); bad >= 0 {
		line, column := newLines(src).at(bad)
		return "", &Fault{File: name, Line: line, Column: column, Message: fmt.Sprintf("invalid byte sequence for the encoding %v: save the file as UTF-8", from)}
	}
	return src, nil
}

// encode converts UTF-8 text to an encoding. Characters that the encoding lacks become character
// references.
func encode(to encoding.Encoding, text []byte) []byte {
	// The conversion cannot fail, because unsupported characters are escaped.
	text, _ = encoding.HTMLEscapeUnsupported(to.NewEncoder()).Bytes(text)
	return text
}

// Portable returns a cluster.conf in the form that cmand distributes. Messages between nodes carry only
// UTF-8, and older releases support few encodings, so a file in another encoding is converted to UTF-8. A
// text that cannot be decoded is returned unchanged, for Parse to report.
func Portable(text []byte) []byte {
	if from, _ := detect(text); from == encoding.Nop || from == charmap.ISO8859_1 && portableLatin1(text) {
		return text
	}
	src, fault := Decode("", text)
	if fault != nil {
		return text
	}
	return []byte(declaredEncoding.ReplaceAllString(src, "${1}UTF-8${3}"))
}

// portableLatin1 reports whether every release can receive and read an ISO-8859-1 text as it is.
func portableLatin1(text []byte) bool {
	name := strings.ToUpper(string(declaredEncoding.FindSubmatch(text)[2]))
	return utf8.Valid(text) && (name == "ISO-8859-1" || name == "LATIN1")
}
