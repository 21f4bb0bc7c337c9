package main

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/testing/wiretest"
)

// What the options are is the same in the page and the completions. The usage is the
// original's, which left some out.
func TestOptionsAreTheSameEverywhere(t *testing.T) {
	var want []string
	for _, m := range modifiers {
		want = append(want, m.Name)
	}
	for _, a := range actions {
		want = append(want, a.name)
	}
	slices.Sort(want)

	items := strings.Join(wiretest.Found(wiretest.File(t, "../../man/ccs.8"), `(?m)^\.It (Fl .*)$`), "\n")
	bash := wiretest.File(t, "../../contrib/completion/ccs.bash")
	_, offered, _ := strings.Cut(bash, "offers='-h")
	for where, got := range map[string][]string{
		"page": wiretest.Found(items, `(?:Fl | )-([\w-]+)`),
		"bash": wiretest.Found(offered, `--([\w-]+)`),
		"zsh":  wiretest.Found(wiretest.File(t, "../../contrib/completion/_ccs"), `(?m)^\t(?:'|\{-\w,)--([\w-]+)[\[}]`),
	} {
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q; the options are %q", where, got, want)
		}
	}
	left := []string{"activate", "addunfenceinst", "noenable", "nodisable", "nounfence", "listdomains", "status"}
	for _, name := range want {
		if !strings.Contains(usage+overview, "--"+name) && !slices.Contains(left, name) {
			t.Errorf("the usage does not have --%s", name)
		}
	}
}
