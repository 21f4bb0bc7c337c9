package main

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/testing/wiretest"
)

// What there is, is in the usage, the page, its examples and the completions.
func TestOptionsAreTheSameEverywhere(t *testing.T) {
	const completions = "../../contrib/completion/"
	bash, zsh := wiretest.File(t, completions+"fence_tool.bash"), wiretest.File(t, completions+"_fence_tool")
	for name, c := range map[string]struct{ usage, want string }{
		"fence_tool":  {toolUsage, "V h m n q t w"},
		"fence_node":  {nodeUsage, "S U V e h m v"},
		"fence_check": {checkUsage, "-all -json -prove V d e f h v"},
		"group_tool":  {groupUsage, "V h n"},
	} {
		page := wiretest.File(t, "../../man/"+name+".8")
		_, examples, _ := strings.Cut(page, ".Sh EXAMPLES\n")
		examples, _, _ = strings.Cut(examples, "\n.Sh ")
		examples = strings.ReplaceAll(examples, "mail -s", "mail")
		_, z, ok := strings.Cut(zsh, "\n"+name+")\n")
		if name == "fence_tool" {
			_, z, ok = strings.Cut(zsh, "\n*)\n")
		}
		z, _, _ = strings.Cut(z, ";;")
		if !ok {
			t.Errorf("zsh does not know %s", name)
		}
		want := strings.Fields(c.want)
		for where, got := range map[string][]string{
			"usage":    wiretest.Found(c.usage, `(?m)^  -(-?\w+)\b`),
			"page":     wiretest.Found(page, `(?m)^\.It Fl (-?\w+)(?: Ar .+)?$`),
			"examples": wiretest.Found(examples, ` -(-?\w+)\b`),
			"zsh":      wiretest.Found(z, `'\*?-(-?\w+)\[`),
		} {
			got = slices.DeleteFunc(got, func(w string) bool { return w == "1" })
			if !slices.Equal(got, want) {
				t.Errorf("%s: %s has %q; the options are %q", name, where, got, want)
			}
		}
		for _, o := range want {
			if !strings.Contains(bash, "-"+o) {
				t.Errorf("bash does not offer -%s of %s", o, name)
			}
		}
	}
}
