package scenario

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Command is one line of a scenario: `down node1  # its power supply breaks`.
type Command struct {
	Verb    string // empty for a blank or comment-only line
	Args    []string
	Comment string // the text after the first # that begins a word
}

// maxLine is the maximum length of a line, in bytes.
const maxLine = 4096

// A quoted word is "my db", 'my db' or service:"my db". Quotes elsewhere are ordinary characters.
var (
	openingQuote = regexp.MustCompile(`^(\w+:)?["']`)
	quotedWord   = regexp.MustCompile(`^(\w+:)?(?:"([^"]+)"|'([^']+)')`)
)

// Parse splits one line into words. Words are separated by white space; a name that contains spaces must be
// quoted. Parse does not check the meaning of the verb or its arguments. An error quotes the invalid input.
func Parse(line string) (Command, error) {
	var c Command
	if len(line) > maxLine {
		return c, fmt.Errorf("line has %d bytes, more than %d", len(line), maxLine)
	}
	if !utf8.ValidString(line) {
		return c, fmt.Errorf("line is not UTF-8: %q", line)
	}
	line = strings.TrimSpace(line)
	if i := strings.IndexFunc(line, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }); i >= 0 {
		r, _ := utf8.DecodeRuneInString(line[i:])
		return c, fmt.Errorf("line has a control character: %q", r)
	}
	for rest := line; rest != ""; rest = strings.TrimSpace(rest) {
		if comment, ok := strings.CutPrefix(rest, "#"); ok {
			c.Comment = strings.TrimSpace(comment)
			break
		}
		end := strings.IndexFunc(rest, unicode.IsSpace)
		if end < 0 {
			end = len(rest)
		}
		if c.Verb == "" {
			c.Verb = rest[:end]
		} else if m := quotedWord.FindStringSubmatch(rest); m != nil {
			c.Args, end = append(c.Args, m[1]+m[2]+m[3]), len(m[0])
		} else if openingQuote.MatchString(rest) {
			return Command{}, fmt.Errorf("quotes are empty or not closed: %s", rest)
		} else {
			c.Args = append(c.Args, rest[:end])
		}
		rest = rest[end:]
	}
	return c, nil
}

// String returns a line that Parse reads back as c.
func (c Command) String() string {
	s := c.Verb
	for _, arg := range c.Args {
		s += " " + quote(arg)
	}
	if c.Comment != "" {
		s = strings.TrimSpace(s + "  # " + c.Comment)
	}
	return s
}

// quote puts a word in quotes if Parse needs them.
func quote(word string) string {
	switch needed := strings.ContainsFunc(word, unicode.IsSpace) || strings.HasPrefix(word, "#") || openingQuote.MatchString(word); {
	case !needed:
		return word
	case strings.Contains(word, `"`):
		return "'" + word + "'"
	}
	return `"` + word + `"`
}
