package conf

import (
	"cmp"
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/beevik/etree"
)

// Redacted stands in the place of a secret value.
const Redacted = "***"

// Bounds of the values that Secrets look for, bytes. A longer one is found
// anywhere; a shorter one as a word of its own, for "apc1" is in many words.
const (
	shortSecret = 4 // what is shorter is not looked for: "1" is everywhere
	longSecret  = 8
)

// IsSecret reports whether an attribute of that name, given to an agent, holds a
// secret. One that holds the name of a file or of a program does not.
func IsSecret(key string) bool {
	key = strings.ToLower(key)
	within := func(word string) bool { return strings.Contains(key, word) }
	ends := func(word string) bool { return strings.HasSuffix(key, word) }
	return slices.ContainsFunc([]string{"passw", "pwd", "passphrase", "community", "secret", "token", "credential", "key"}, within) &&
		!slices.ContainsFunc([]string{"_script", "file", "_path"}, ends)
}

// SecretForms are the forms in which a program may quote a secret: verbatim,
// for a shell, in a URL, as a string of C, Python or JSON.
func SecretForms(value string) []string {
	escaped := strings.ReplaceAll(value, `\`, `\\`)
	quoted, _ := json.Marshal(value) // a string never fails
	forms := []string{value,
		strings.ReplaceAll(value, `'`, `'"'"'`),
		strings.ReplaceAll(value, `'`, `'\''`),
		url.QueryEscape(value), url.PathEscape(value),
		escaped, strings.ReplaceAll(escaped, `"`, `\"`), strings.ReplaceAll(escaped, `'`, `\'`),
		strings.Trim(string(quoted), `"`)}
	slices.Sort(forms)
	return slices.Compact(forms)
}

// Secrets are the secret values of a configuration, to be hidden in any text
// that people see: the attributes of fence devices and resources that IsSecret
// names, passwords inside other attributes, and what a command's environment
// and options give. nil hides nothing.
//
// Not hidden are values of fewer than four bytes, and a value that stands in
// the file in the open too, as a name or a login: it would spoil every line,
// and show by that what it is.
type Secrets struct {
	long  *strings.Replacer
	short []string // the longest first
	all   []string // sorted
	some  bool     // there is one, perhaps too short to be looked for
}

// Equal reports whether both hide the same.
func (s *Secrets) Equal(o *Secrets) bool {
	return s == o || s != nil && o != nil && s.some == o.some && slices.Equal(s.all, o.all)
}

// Redact puts Redacted in the place of each secret in text.
func (s *Secrets) Redact(text string) string {
	if s == nil {
		return text
	}
	text = s.long.Replace(text)
	for _, value := range s.short {
		text = hideWord(text, value)
	}
	return text
}

// hideWord replaces word where neither a letter nor a digit adjoins it.
func hideWord(text, word string) string {
	var b strings.Builder
	for rest, at := text, 0; ; {
		i := strings.Index(rest[at:], word)
		if i < 0 {
			b.WriteString(rest)
			return b.String()
		}
		i += at
		if at = i + len(word); !endsInWord(rest[:i]) && !beginsWithWord(rest[at:]) {
			b.WriteString(rest[:i] + Redacted)
			rest, at = rest[at:], 0
			if rest == "" {
				return b.String()
			}
		}
	}
}

func inWord(r rune) bool {
	return r == '_' || '0' <= r && r <= '9' || 'a' <= r|0x20 && r|0x20 <= 'z' || r >= 0x80 && r != utf8.RuneError
}

func endsInWord(s string) bool { r, _ := utf8.DecodeLastRuneInString(s); return inWord(r) }

func beginsWithWord(s string) bool { r, _ := utf8.DecodeRuneInString(s); return inWord(r) }

// secrets collects them.
func (d *Document) secrets() *Secrets {
	found, open := map[string]bool{}, map[string]bool{}
	var walk func(e *etree.Element)
	walk = func(e *etree.Element) {
		for _, a := range e.Attr {
			switch key := a.Key; {
			case IsSecret(key):
				found[a.Value] = true
			default:
				inside := secretsIn(a.Value, key == "status_program")
				for _, value := range inside {
					found[value] = true
				}
				if len(inside) == 0 {
					open[a.Value] = true
				}
			}
		}
		for c := range e.ChildElementsSeq() {
			switch c.Tag {
			case "cman", "totem", "quorumd": // their keyfile, token and the like are none
			default:
				walk(c)
			}
		}
	}
	if root := d.root(); root != nil {
		walk(root)
	}
	s, pairs := &Secrets{}, []string{}
	for value := range found {
		s.some = s.some || value != ""
		if len(value) < shortSecret || open[value] {
			continue
		}
		s.all = append(s.all, SecretForms(value)...)
	}
	slices.Sort(s.all)
	s.all = slices.Compact(s.all)
	longestFirst := slices.Clone(s.all)
	slices.SortStableFunc(longestFirst, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, form := range longestFirst {
		if len(form) < longSecret {
			s.short = append(s.short, form)
		} else {
			pairs = append(pairs, form, Redacted)
		}
	}
	s.long = strings.NewReplacer(pairs...)
	return s
}

// shellWord is one word of a shell, with its quotes.
const shellWord = `((?:"(?:[^"\\]|\\.)*"|'[^']*'|\\.|[^\s;&|<>()"'\\])+)`

var (
	assignment = regexp.MustCompile(`(?:^|[\s;&|(])[A-Za-z_][A-Za-z0-9_]*=` + shellWord)
	named      = regexp.MustCompile(`(?i)[\w-]*(?:passw|pwd|passphrase|community|secret|token|credential|key)[\w-]*=([^\s,;&|"']+|"[^"]*"|'[^']*')`)
	option     = regexp.MustCompile(`(?i)(?:^|\s)--?[\w-]*(?:passw|pwd|passphrase|community|secret|token|credential|key)[\w-]*\s+` + shellWord)
	userinfo   = regexp.MustCompile(`://[^/\s:@]*:([^/\s@]+)@`)
	cifs       = regexp.MustCompile(`(?:^|,)(?:pass2?=|user(?:name)?=[^,%]*%)([^,]+)`) // mount options
	login      = regexp.MustCompile(`(?:^|\s)(?:-u|-U|--user|--proxy-user)[ =]?["']?[^\s:%"']+[:%]([^\s"']+)`)
	joined     = regexp.MustCompile(`(?:^|\s)-p([^\s\d/-]\S*)`)
)

// secretsIn finds passwords inside an attribute. Of a command, all that is
// assigned before a word counts, and what an option gives.
func secretsIn(text string, command bool) []string {
	if !command && !strings.ContainsAny(text, "=@") {
		return nil
	}
	looks := []*regexp.Regexp{named, userinfo, cifs}
	if command {
		looks = append(looks, assignment, option, login, joined)
	}
	var values []string
	for _, look := range looks {
		for _, m := range look.FindAllStringSubmatch(text, -1) {
			values = append(values, m[1], unquoted.Replace(m[1]))
		}
	}
	return values
}

var unquoted = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `"`, "", `'`, "", `\`, "")

// ProgramName is the first word of status_program that is not the assignment
// of a variable; empty when there is none.
func (vm *VM) ProgramName() string {
	words := strings.Fields(firstAssignments.ReplaceAllString(vm.StatusProgram, ""))
	if len(words) == 0 {
		return ""
	}
	return words[0]
}

var firstAssignments = regexp.MustCompile(`^\s*(?:[A-Za-z_][A-Za-z0-9_]*=` + shellWord + `?(?:\s+|$))*`)
