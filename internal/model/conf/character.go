package conf

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// characterClass classifies a character that is invisible or resembles an ASCII character. Such characters
// are common in text pasted from a PDF or web page. It returns "" for any other character.
func characterClass(c rune) string {
	switch {
	case c >= ' ' && c <= '~':
		return ""
	case unicode.IsControl(c):
		return "control character"
	case c == '\u00A0', c == '\u202F':
		return "no-break space"
	case unicode.IsSpace(c):
		return "typographic space"
	case unicode.In(c, unicode.Cf, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point):
		return "invisible character"
	case unicode.Is(unicode.Dash, c):
		return "typographic hyphen or dash"
	case unicode.Is(unicode.Quotation_Mark, c), strings.ContainsRune("′″´ʼ", c):
		return "typographic quote"
	case c >= '\uFF01' && c <= '\uFF5E', c == '。':
		return "full-width character"
	case c >= '\uFB00' && c <= '\uFB06':
		return "ligature"
	case c >= '\u0300' && c <= '\u036F':
		return "combining accent"
	case strings.ContainsRune("…․×⁄∕∶→↪", c):
		return "typographic symbol"
	}
	return ""
}

// misleading returns the first character of s that is invisible or resembles an ASCII character, and a
// description of its class. The description is "" if there is no such character.
func misleading(s string) (rune, string) {
	latinAt := func(i int) bool { return i >= 0 && i < len(s) && s[i]|0x20 >= 'a' && s[i]|0x20 <= 'z' }
	for i, c := range s {
		if class := characterClass(c); class != "" {
			return c, class
		}
		foreign := c >= utf8.RuneSelf && unicode.In(c, unicode.Cyrillic, unicode.Greek)
		if foreign && (latinAt(i-1) || latinAt(i+utf8.RuneLen(c))) {
			return c, "Cyrillic or Greek letter in a Latin word"
		}
	}
	return 0, ""
}

// Misleading names the first invisible or typographic character of s, as in
// "U+2011 (typographic hyphen or dash)". It returns "" if there is none.
func Misleading(s string) string {
	if c, class := misleading(s); class != "" {
		return fmt.Sprintf("%U (%s)", c, class)
	}
	return ""
}

// characterHint returns a message suffix that names an invisible or typographic character near offset off of
// src, or "" if there is none. Such a character is the likely cause of a syntax error at that offset.
func characterHint(src string, off int) string {
	const reach = 120 // number of bytes to search on each side of off
	ahead, _, _ := strings.Cut(src[off:min(off+reach, len(src))], "\n")
	behind := strings.TrimPrefix(src[max(off-reach, 0):off], "\uFEFF")
	behind = behind[strings.LastIndexByte(behind, '\n')+1:]
	// Replace control characters with spaces, because the scanner reports them separately.
	near := strings.Map(func(c rune) rune { return max(c, ' ') }, ahead+" "+behind)
	if found := Misleading(near); found != "" {
		return "; the line contains " + found
	}
	return ""
}
