package fence

import (
	"cmp"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// secrets lists the values that an agent is given and that must not be seen in
// what it says, the longest first, in all forms in which it may quote them.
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

// scrub hides every secret in text.
func scrub(text string, hide []string) string {
	var pairs []string
	for _, s := range hide {
		pairs = append(pairs, s, conf.Redacted)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
