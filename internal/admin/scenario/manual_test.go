package scenario

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestManual plays the scenario of cmand-simulate(8), and looks for every command there.
func TestManual(t *testing.T) {
	data, err := os.ReadFile("../../../man/cmand-simulate.8")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`(?s)\n\.Sh SCENARIO FILES\n.*?\n\.Bd [^\n]*\n(.*?)\n\.Ed\n`).FindStringSubmatch(string(data))
	if example == nil {
		t.Fatal("the page has no scenario")
	}
	if _, err := feed(t, &Script{World: &World{Check: true}}, example[1]); err != nil {
		t.Errorf("%s\n%v", example[1], err)
	}
	_, reference, _ := strings.Cut(string(data), "\n.Sh COMMANDS\n")
	reference, _, _ = strings.Cut(reference, "\n.Sh ")
	for _, v := range slices.Concat(verbs, otherVerbs) {
		if !regexp.MustCompile(`(?m)\b(Li|Ql) ` + regexp.QuoteMeta(v.usage()) + `( [,.]|$)`).MatchString(reference) {
			t.Errorf("the manual does not tell of %q", v.usage())
		}
	}
}
