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

// masker hides passwords from who edits a configuration: ***N*** stands for the Nth
// attribute value that is one, or that has one in it. What a number stands for never
// changes within a session, whatever comes into force meanwhile.
type masker struct {
	values []string // quoted, each once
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

// unmask puts the secrets back.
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

// secretsOf are those of a configuration; nil: it cannot be read.
func secretsOf(text string) *conf.Secrets {
	doc, err := conf.Parse("", []byte(text))
	if err != nil {
		return nil
	}
	config, _ := doc.Config()
	return config.Secrets
}

// isSecret reports whether an attribute of an element is a secret, or has one in it. The
// token and the keyfile of the cluster's own elements are none.
func isSecret(secrets *conf.Secrets, tag, key, value string) bool {
	own := tag == "cman" || tag == "totem" || tag == "quorumd"
	return conf.IsSecret(key) && !own || secrets.Redact(value) != value
}
