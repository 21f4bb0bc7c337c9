package luci

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

var (
	// markup splits XML into comments, CDATA sections, instructions, tags and text.
	markup      = regexp.MustCompile(`(?s)<!--.*?-->|<!\[CDATA\[.*?\]\]>|<\?.*?\?>|<([\w.:-]*)(?:"[^"]*"|'[^']*'|[^<>"'])*>|[^<]+`)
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

// replaceValues replaces each attribute value in one match of `markup`, also in a comment.
func replaceValues(text string, replace func(hidden) string) string {
	tag := markup.FindStringSubmatch(text)[1]
	return attribute.ReplaceAllStringFunc(text, func(one string) string {
		a := attribute.FindStringSubmatch(one)
		h := hidden{a[1], a[3]}
		if isPassword(tag, a[1]) {
			h.place = inPassword
		}
		return a[1] + a[2] + replace(h)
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
	return markup.ReplaceAllStringFunc(text, func(part string) string {
		masked := replaceValues(part, func(h hidden) string {
			value := html.UnescapeString(h.value[1 : len(h.value)-1])
			password := h.place == inPassword && value != "" || conf.EmbedsSecret(h.place, value)
			if password || slices.Contains(m.values, h) || strings.Contains(redact(value), conf.Redacted) {
				return hide(h, `"***%d***"`)
			}
			return h.value
		})
		whole := hidden{inComment, part}
		revealing := redact(masked) != masked || placeholder.MatchString(part) || slices.Contains(m.values, whole)
		if revealing && strings.HasPrefix(part, "<!--") {
			return hide(whole, "<!--***%d***-->")
		}
		return masked
	})
}

// unmask replaces the placeholders in a well-formed text with the secrets that they stand for.
func (m *masker) unmask(text string) (_ string, wrong error) {
	restore := func(typed hidden) string {
		if !strings.Contains(typed.value, conf.Redacted) {
			return typed.value
		}
		n := conf.Atoi(placeholder.ReplaceAllString(typed.value, "$1"))
		if n < 1 || n > len(m.values) || m.values[n-1].place != typed.place {
			wrong = fmt.Errorf("%s is not a valid password placeholder here; restore the placeholder or replace all of it with a password", typed.value)
			return typed.value
		}
		return m.values[n-1].value
	}
	text = markup.ReplaceAllStringFunc(text, func(part string) string {
		if placeholder.MatchString(part) && strings.HasPrefix(part, "<!--") {
			return restore(hidden{inComment, part})
		}
		restored := replaceValues(part, restore)
		if markup.FindString(restored) != restored { // a password contains the end of the comment
			wrong = fmt.Errorf("%s cannot hold its password; remove the placeholder", part)
		}
		return restored
	})
	return text, wrong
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
