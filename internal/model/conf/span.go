package conf

import (
	"slices"
	"strings"
)

// Span is a comment with its delimiters, or the value of an attribute with its quotes.
type Span struct {
	From, To     int    // byte offsets
	Element, Key string // empty for a comment
}

// Spans returns the comments and the attribute values of a well-formed text, in their order. The text need not be UTF-8.
func Spans(text string) []Span {
	s := &scanner{src: text, lines: newLines(text)}
	s.markup()
	all := s.comments
	for _, t := range s.tags {
		for _, a := range t.attrs {
			from := a.off + strings.IndexAny(text[a.off:], `"'`)
			all = append(all, Span{from, from + len(a.value) + len(`""`), t.name, a.key})
		}
	}
	slices.SortFunc(all, func(a, b Span) int { return a.From - b.From })
	return all
}
