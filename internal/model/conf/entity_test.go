package conf

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func withEntities(dtd, value string) (*Editor, error) {
	return Edit("c", []byte(`<!DOCTYPE cluster [`+dtd+`]><cluster a="`+value+`"/>`))
}

// Random entities refer to each other in any order of declaration.
func TestEntitiesExpandCompletely(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		parts := [][2]string{{"X", "X"}, {"&amp;", "&"}, {"&#65;", "A"}, {"&#38;#60;", "<"}, {"\n", " "}, {"&amp;e0;", "&e0;"}}
		var dtd []string
		for i := range 4 {
			var text, value string
			for range r.IntN(12) {
				part := parts[r.IntN(len(parts))]
				text, value = text+part[0], value+part[1]
			}
			dtd, parts = append(dtd, fmt.Sprintf(`<!ENTITY e%d "%s">`, i, text)), append(parts, [2]string{fmt.Sprintf("&e%d;", i), value})
		}
		r.Shuffle(len(dtd), func(i, j int) { dtd[i], dtd[j] = dtd[j], dtd[i] })
		last, n := parts[len(parts)-1], r.IntN(20)
		e, err := withEntities(strings.Join(dtd, ""), strings.Repeat(last[0], n))
		if err != nil {
			t.Fatalf("%q: %v", dtd, err)
		}
		if got, want := e.Tree().SelectAttrValue("a", ""), strings.Repeat(last[1], n); got != want {
			t.Fatalf("%q: value = %q; want %q", dtd, got, want)
		}
	}
}

func TestEntitiesThatCannotExpandAreRefused(t *testing.T) {
	nested := func(leaf string, depth, width int) string {
		dtd := fmt.Sprintf(`<!ENTITY e%d "%s">`, depth, leaf)
		for i := range depth {
			dtd += fmt.Sprintf(`<!ENTITY e%d "%s">`, i, strings.Repeat(fmt.Sprintf("&e%d;", i+1), width))
		}
		return dtd
	}
	for dtd, want := range map[string]string{
		nested("&e0;", 1, 2):                     "refers to itself",
		nested("x", 50, 1):                       "nested",
		nested(strings.Repeat("x", 999), 30, 10): "bytes",
		nested("&other;", 1, 1):                  "not defined",
		nested("&#38;#0;", 0, 0):                 "not defined",
	} {
		if _, err := withEntities(dtd, "&e0;"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: error = %v; want %q", dtd, err, want)
		}
		if _, err := withEntities(dtd, "unused"); err != nil {
			t.Errorf("%.60s: without a reference: %v", dtd, err)
		}
	}
}
