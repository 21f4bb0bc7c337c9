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

// Redacted is the placeholder for a secret value.
const Redacted = "***"

// Length thresholds for redaction, in bytes. A secret of at least longSecret bytes is redacted wherever it
// occurs. A shorter one is redacted only as a whole word, because a value such as "apc1" is part of many
// words.
const (
	shortSecret = 4 // shorter values are not redacted, because one such as "1" occurs everywhere
	longSecret  = 8
)

// IsSecret reports whether an agent attribute with the given name holds a secret. Attributes that name a
// file or a program do not.
func IsSecret(key string) bool {
	key = strings.ToLower(key)
	within := func(word string) bool { return strings.Contains(key, word) }
	ends := func(word string) bool { return strings.HasSuffix(key, word) }
	return slices.ContainsFunc([]string{"passw", "pwd", "passphrase", "community", "secret", "token", "credential", "key", "hexadecimal"}, within) &&
		!slices.ContainsFunc([]string{"_script", "file", "_path"}, ends)
}

// SecretForms returns the forms in which a program may print a secret: verbatim, shell-quoted,
// URL-encoded, and escaped as a C, Python or JSON string.
func SecretForms(value string) []string {
	escaped := strings.ReplaceAll(value, `\`, `\\`)
	quoted, _ := json.Marshal(value) // Marshaling a string never fails.
	forms := []string{value,
		strings.ReplaceAll(value, `'`, `'"'"'`),
		strings.ReplaceAll(value, `'`, `'\''`),
		url.QueryEscape(value), url.PathEscape(value),
		escaped, strings.ReplaceAll(escaped, `"`, `\"`), strings.ReplaceAll(escaped, `'`, `\'`),
		strings.Trim(string(quoted), `"`)}
	slices.Sort(forms)
	return slices.Compact(forms)
}

// Secrets holds the secret values of a configuration, which must be redacted from all text that users see.
// The secrets are the fence device and resource attributes that IsSecret matches, passwords embedded in other
// attributes, and values from a command's environment assignments and options. A nil *Secrets redacts
// nothing.
//
// Values shorter than four bytes are not redacted. Neither is a value that also appears in a non-secret
// attribute, such as a name or a login: a reader could infer the secret from seeing that known name or login
// replaced.
type Secrets struct {
	long  *strings.Replacer
	short []string // longest first
	all   []string // sorted
	some  bool     // a secret exists, even if it is too short to redact
}

// Equal reports whether s and o redact the same values.
func (s *Secrets) Equal(o *Secrets) bool {
	return s == o || s != nil && o != nil && s.some == o.some && slices.Equal(s.all, o.all)
}

// Redact replaces each secret in text with Redacted.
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

// hideWord replaces word where no letter, digit, underscore or non-ASCII character adjoins it.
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

// secrets collects the secret values of the document.
func (d *Document) secrets() *Secrets {
	found, open := map[string]bool{}, map[string]bool{}
	var walk func(e *etree.Element)
	walk = func(e *etree.Element) {
		for _, a := range e.Attr {
			switch key := a.Key; {
			case IsSecret(key):
				found[a.Value] = true
			default:
				inside := secretsIn(a.Value, isCommand(key))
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
			case "cman", "totem", "quorumd": // Skip these elements: attributes such as keyfile and token are not secrets there.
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

func isCommand(key string) bool { return key == "status_program" || key == "ready_program" }

// EmbedsSecret reports whether the value of an attribute contains a password, however short.
func EmbedsSecret(key, value string) bool { return len(secretsIn(value, isCommand(key))) > 0 }

// shellWord matches one shell word, including its quotes.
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

// secretsIn returns the passwords embedded in an attribute value. If the value is a command, the result
// also includes the values of all variable assignments and of password options.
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

// ProgramName returns the first word of status_program that is not a variable assignment, or "" if there
// is none.
func (vm *VM) ProgramName() string { return ProgramName(vm.StatusProgram) }

// ProgramName is like VM.ProgramName for any shell command.
func ProgramName(command string) string {
	words := strings.Fields(firstAssignments.ReplaceAllString(command, ""))
	if len(words) == 0 {
		return ""
	}
	return words[0]
}

var firstAssignments = regexp.MustCompile(`^\s*(?:[A-Za-z_][A-Za-z0-9_]*=` + shellWord + `?(?:\s+|$))*`)
