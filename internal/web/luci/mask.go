package luci

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"fangnetz/internal/model/conf"
)

var (
	attribute   = regexp.MustCompile(`<(?:cman|totem|quorumd)\b(?:"[^"]*"|'[^']*'|[^>"'])*>|([A-Za-z_][\w.:-]*)(\s*=\s*)("[^"]*"|'[^']*')`)
	placeholder = regexp.MustCompile(`["']?\*\*\*([0-9]+)\*\*\*["']?`)
)

// masker hides passwords from the user who edits a configuration. The placeholder ***N*** replaces the Nth
// attribute value that is or contains a password. Each N stands for the same value for the whole session, even
// if another configuration is activated.
type masker struct {
	values []string // distinct values, including their quotes
}

// mask hides the secrets of a configuration.
func (m *masker) mask(text string) string {
	secrets := secretsOf(text)
	return attribute.ReplaceAllStringFunc(text, func(one string) string {
		a := attribute.FindStringSubmatch(one)
		if len(a[3]) <= 2 || !isSecret(secrets, "", a[1], a[3]) {
			return one
		}
		i := slices.Index(m.values, a[3])
		if i < 0 {
			i = len(m.values)
			m.values = append(m.values, a[3])
		}
		return fmt.Sprintf(`%s%s"***%d***"`, a[1], a[2], i+1)
	})
}

// unmask replaces the placeholders in text with the secrets that they stand for.
func (m *masker) unmask(text string) (string, error) {
	var wrong error
	text = placeholder.ReplaceAllStringFunc(text, func(one string) string {
		n, err := strconv.Atoi(placeholder.FindStringSubmatch(one)[1])
		if err != nil || n < 1 || n > len(m.values) || one[0] == '*' || one[len(one)-1] == '*' {
			wrong = fmt.Errorf("%s is not a valid password placeholder here; restore the placeholder or replace all of it with a password", one)
			return one
		}
		return m.values[n-1]
	})
	return text, wrong
}

// secretsOf returns the secrets of a configuration, or nil if it cannot be parsed.
func secretsOf(text string) *conf.Secrets {
	doc, err := conf.Parse("", []byte(text))
	if err != nil {
		return nil
	}
	config, _ := doc.Config()
	return config.Secrets
}

// isSecret reports whether an attribute of an element is or contains a secret. Attributes of <cman>, <totem>
// and <quorumd>, such as token and keyfile, are not secret merely because of their names.
func isSecret(secrets *conf.Secrets, tag, key, value string) bool {
	own := tag == "cman" || tag == "totem" || tag == "quorumd"
	return conf.IsSecret(key) && !own || secrets.Redact(value) != value
}
