package scenario

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestEveryVerbIsACommand(t *testing.T) {
	for _, info := range cluster.Verbs {
		name := string(info.Verb)
		if !slices.ContainsFunc(requestVerbs, func(v verb) bool { return v.name == name }) {
			t.Errorf("%s is not a command", name)
		}
		if c, err := typed(strings.Fields(info.Option + " operand")); err != nil || c.Verb != name {
			t.Errorf("clusvcadm %s is %q, %v; want %s", info.Option, c.Verb, err, name)
		}
	}
}
