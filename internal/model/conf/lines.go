package conf

import (
	"sort"
	"strings"
	"unicode/utf8"
)

// lines converts byte offsets in a text to line and column numbers.
type lines struct {
	text   string
	starts []int // offset of each line's first byte, ascending
	ascii  bool  // the text has only single-byte characters, so a column follows directly from an offset
}

func newLines(text string) lines {
	l := lines{text: text, starts: []int{0}, ascii: utf8.RuneCountInString(text) == len(text)}
	for off := 0; ; {
		n := strings.IndexByte(text[off:], '\n')
		if n < 0 {
			return l
		}
		off += n + 1
		l.starts = append(l.starts, off)
	}
}

// at returns the 1-based line and column of an offset. The column counts characters, excluding a byte
// order mark.
func (l lines) at(off int) (line, column int) {
	line = sort.Search(len(l.starts), func(i int) bool { return l.starts[i] > off })
	if l.ascii {
		return line, 1 + off - l.starts[line-1]
	}
	before := strings.TrimPrefix(l.text[l.starts[line-1]:off], "\uFEFF")
	return line, 1 + utf8.RuneCountInString(before)
}
