package scenario

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestManual plays the examples of docs/simulate.md, and looks for every
// command in cmand-simulate(8).
func TestManual(t *testing.T) {
	data, err := os.ReadFile("../../../docs/simulate.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(data)
	examples := regexp.MustCompile("(?s)```scenario\n(.*?)\n```").FindAllStringSubmatch(page, -1)
	if len(examples) == 0 {
		t.Fatalf("%d examples", len(examples))
	}
	for _, e := range examples {
		if _, err := feed(t, &Script{World: &World{Check: true}}, e[1]); err != nil {
			t.Errorf("%s\n%v", e[1], err)
		}
	}
	data, err = os.ReadFile("../../../man/cmand-simulate.8")
	if err != nil {
		t.Fatal(err)
	}
	_, reference, _ := strings.Cut(string(data), "\n.Sh COMMANDS\n")
	reference, _, _ = strings.Cut(reference, "\n.Sh ")
	for _, v := range slices.Concat(verbs, otherVerbs) {
		if !regexp.MustCompile(`(?m)\b(Li|Ql) ` + regexp.QuoteMeta(v.usage()) + `( [,.]|$)`).MatchString(reference) {
			t.Errorf("the manual does not tell of %q", v.usage())
		}
	}
}
