package fence

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// secrets returns the secret attribute values that must be redacted from an agent's output. It includes
// every form in which the agent may print them, and sorts the longest first.
func secrets(lists ...[]conf.Attr) []string {
	var hide []string
	for _, a := range slices.Concat(lists...) {
		if a.Value != "" && conf.IsSecret(a.Key) {
			hide = append(hide, conf.SecretForms(a.Value)...)
		}
	}
	slices.SortFunc(hide, func(a, b string) int { return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(a, b)) })
	return slices.Compact(hide)
}

// scrub returns text with each of the given secrets replaced by conf.Redacted.
func scrub(text string, hide []string) string {
	var pairs []string
	for _, s := range hide {
		pairs = append(pairs, s, conf.Redacted)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
