package proc

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestBufferCleansOutput(t *testing.T) {
	for output, want := range map[string]string{
		"\x1b[1;31mERROR\x1b[0m: no\r\n\tplug ü": "ERROR: no\n\tplug ü",
		"a\x1b]0;title\x07b\x1b(Bc\u009b2Jd\x00": "abcd",
		"cut \xc3":                               "cut \uFFFD",
	} {
		b := Head(100)
		if b.Write([]byte(output)); b.String() != want || b.Raw() != output {
			t.Errorf("%q becomes %q, raw %q; want %q", output, b.String(), b.Raw(), want)
		}
	}
}

func TestPlainProperties(t *testing.T) {
	pieces := []string{"\x1b", "[", "]", "31", "m", "\x07", "\\", "\u009b", "\xc2", "\x9b", "\n", "\r", "ü", "x"}
	for seed := range uint64(2000) {
		r, output := rand.New(rand.NewPCG(seed, 0)), ""
		for range r.IntN(12) {
			output += pieces[r.IntN(len(pieces))]
		}
		got := Plain(output)
		control := strings.ContainsFunc(got, func(c rune) bool { return unicode.IsControl(c) && c != '\n' })
		if control || !utf8.ValidString(got) || Plain(got) != got {
			t.Fatalf("seed %d: Plain(%q) = %q", seed, output, got)
		}
	}
}
