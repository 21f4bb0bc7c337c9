package luci

import (
	"errors"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

var (
	// attribute matches what looks like an attribute outside a tag, as in a comment.
	attribute   = regexp.MustCompile(`([\pL_][\pL\d_.:-]*)(\s*=\s*)("[^"]*"|'[^']*')`)
	placeholder = regexp.MustCompile(`^(?:["']|<!--)\*\*\*([0-9]+)\*\*\*(?:["']|-->)$`)
)

// masker hides passwords from the user who edits a configuration. The placeholder ***N*** replaces the Nth
// attribute value or comment that is or contains a password. Each N stands for the same value for the whole session,
// even if another configuration is activated.
type masker struct{ values []hidden }

// hidden is a value, with its quotes, and the place in which it may be restored. In another place, such as the name
// of a VM, the pages would show it.
type hidden struct{ place, value string }

// The places besides the names of attributes.
const inPassword, inComment = "<password>", "<comment>"

// piece is a part of a configuration's text: a span of conf.Spans, or the text between two spans.
type piece struct {
	text         string
	element, key string // of an attribute's value
	comment      bool
}

// pieces splits a well-formed text.
func pieces(text string) (all []piece) {
	at := 0
	for _, s := range conf.Spans(text) {
		all = append(all, piece{text: text[at:s.From]}, piece{text[s.From:s.To], s.Element, s.Key, s.Key == ""})
		at = s.To
	}
	return append(all, piece{text: text[at:]})
}

// replaceValues replaces the piece if it is a value, and otherwise each value that it seems to contain.
func (p piece) replaceValues(replace func(hidden) string) string {
	value := func(key, quoted string) string {
		if isPassword(p.element, key) {
			key = inPassword
		}
		return replace(hidden{key, quoted})
	}
	if p.key != "" {
		return value(p.key, p.text)
	}
	return attribute.ReplaceAllStringFunc(p.text, func(one string) string {
		a := attribute.FindStringSubmatch(one)
		return a[1] + a[2] + value(a[1], a[3])
	})
}

// mask hides the secrets of a configuration, those of other versions, and what it has hidden before.
func (m *masker) mask(text string, others ...[]byte) string {
	redact := redactorOf(append(others, []byte(text))...)
	hide := func(h hidden, format string) string {
		if !slices.Contains(m.values, h) {
			m.values = append(m.values, h)
		}
		return fmt.Sprintf(format, slices.Index(m.values, h)+1)
	}
	var out strings.Builder
	for _, p := range pieces(text) {
		masked := p.replaceValues(func(h hidden) string {
			value := html.UnescapeString(h.value[1 : len(h.value)-1])
			password := h.place == inPassword && value != "" || conf.EmbedsSecret(h.place, value)
			if password || slices.Contains(m.values, h) || strings.Contains(redact(value), conf.Redacted) {
				return hide(h, `"***%d***"`)
			}
			return h.value
		})
		all := hidden{inComment, p.text}
		if p.comment && (redact(masked) != masked || placeholder.MatchString(p.text) || slices.Contains(m.values, all)) {
			masked = hide(all, "<!--***%d***-->")
		}
		out.WriteString(masked)
	}
	return out.String()
}

// unmask replaces the placeholders in a well-formed text with the secrets that they stand for.
func (m *masker) unmask(text string) (string, error) {
	var out strings.Builder
	var wrong []error
	line := 1
	refuse := func(format string, args ...any) {
		wrong = append(wrong, fmt.Errorf("cluster.conf:%d: %s", line, fmt.Sprintf(format, args...)))
	}
	restore := func(typed hidden) string {
		n := conf.Atoi(placeholder.ReplaceAllString(typed.value, "$1"))
		switch {
		case !strings.Contains(typed.value, conf.Redacted):
		case n < 1 || n > len(m.values):
			refuse("a value with %s is not a valid password placeholder; restore the placeholder or replace all of it with a password", conf.Redacted)
		case m.values[n-1].place != typed.place:
			refuse("%s hides a password, and cannot move to %s; check the attribute's name, or type the value", typed.value, typed.place)
		default:
			return m.values[n-1].value
		}
		return typed.value
	}
	for _, p := range pieces(text) {
		var restored string
		if p.comment && placeholder.MatchString(p.text) {
			restored = restore(hidden{inComment, p.text})
		} else {
			restored = p.replaceValues(restore)
			if p.key == "" && markupEnds(restored) != markupEnds(p.text) {
				refuse("a placeholder outside a tag cannot hold its password; remove it")
			}
		}
		out.WriteString(restored)
		line += strings.Count(p.text, "\n")
	}
	return out.String(), errors.Join(wrong...)
}

// markupEnds counts what can end a comment, a CDATA section or an instruction. A password must not add one.
func markupEnds(text string) int {
	return strings.Count(text, "-->") + strings.Count(text, "]]>") + strings.Count(text, "?>")
}

// redactor replaces the secrets in a text with conf.Redacted.
type redactor func(string) string

// redactorOf returns the redactor for the secrets of several versions of the configuration.
func redactorOf(versions ...[]byte) redactor {
	var all []*conf.Secrets
	for _, text := range slices.CompactFunc(versions, slices.Equal) {
		if doc, err := conf.Parse("", text); err == nil {
			config, _ := doc.Config()
			all = append(all, config.Secrets)
		}
	}
	return func(text string) string {
		for _, secrets := range all {
			text = secrets.Redact(text)
		}
		return text
	}
}

// isPassword reports whether an attribute is secret because of its name. Attributes of <cman>, <totem> and
// <quorumd>, such as token and keyfile, are not.
func isPassword(tag, key string) bool {
	own := tag == "cman" || tag == "totem" || tag == "quorumd"
	return conf.IsSecret(key) && !own
}

// isSecret reports whether an attribute of an element is or contains a secret.
func isSecret(redact redactor, tag, key, value string) bool {
	return isPassword(tag, key) || conf.EmbedsSecret(key, value) || redact(value) != value
}
