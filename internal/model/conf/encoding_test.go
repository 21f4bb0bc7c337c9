package conf

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// A name survives reading, editing, a new version and distribution in every encoding.
func TestEncodings(t *testing.T) {
	file := func(encoding, name string) string {
		return `<?xml version="1.0" encoding="` + encoding + `"?><cluster name="` + name + `" config_version="1"/>`
	}
	names := map[string]string{
		file("ISO-8859-1", "\xe9"): "é", file("iso8859-15", "\xa4"): "€", file("cp1252", "\x80"): "€", file("KOI8-R", "\xd1"): "я",
		file("gb2312", "\xd6\xd0"): "中", file("Big5", "\xa4\xa4"): "中", file("Shift_JIS", "\x95\x5c"): "表", file("EUC-KR", "\xb0\xa1"): "가",
	}
	for _, s := range signatures {
		for _, declared := range []string{"UTF-8", "UTF-16", "Unicode"} {
			names[string(encode(s.encoding, []byte(file(declared, "é𝄞"))))] = "é𝄞"
		}
	}
	for text, want := range names {
		editor, err := Edit("c", []byte(text))
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		portable := Portable([]byte(text))
		if !utf8.Valid(portable) || !strings.Contains(string(portable), `encoding="UTF-8"`) {
			t.Errorf("%q is distributed as %q", text, portable)
		}
		for _, form := range [][]byte{[]byte(text), editor.Bytes(), parse(t, text).WithVersion(2), portable} {
			if c, _ := parse(t, string(form)).Config(); c.Name != want {
				t.Errorf("%q has the name %q; want %q", form, c.Name, want)
			}
		}
	}
	if text := file("ISO-8859-1", "a"); string(Portable([]byte(text))) != text {
		t.Error("a file that older releases distribute unchanged is converted")
	}
	if _, err := Parse("c", []byte(file("EUC-KR", "\xb0"))); err == nil || !strings.Contains(err.Error(), "invalid byte sequence") {
		t.Errorf("a truncated character: %v", err)
	}
}
