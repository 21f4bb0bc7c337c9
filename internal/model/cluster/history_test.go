package cluster

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode"
)

func TestManualNamesEachKindOfEntry(t *testing.T) {
	page, err := os.ReadFile("../../../man/clustat.8")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), ".It Cm What\n")
	section, _, _ = strings.Cut(section, "\n.It ")
	words := strings.FieldsFunc(section, func(r rune) bool { return r != '-' && !unicode.IsLetter(r) })
	for _, kinds := range EntryKinds {
		for _, k := range kinds {
			if isRequest := Verb(k).Info().Verb != ""; !isRequest && !slices.Contains(words, string(k)) {
				t.Errorf("clustat(8) does not name %s", k)
			}
		}
	}
	for _, v := range Verbs {
		if !v.Verb.Entry().Known() {
			t.Errorf("EntryKinds lacks %s", v.Verb)
		}
	}
}

func TestFencingOfAnOldEntry(t *testing.T) {
	for _, c := range []struct {
		entry Entry
		want  FenceReport
	}{
		{Entry{Reason: `it was lost; twice; method "m", device "bmc", agent fence_x`},
			FenceReport{Kind: FencedByAgent, Cause: "it was lost; twice", Method: "m", Device: "bmc", Agent: "fence_x"}},
		{Entry{Result: Failure, Reason: "method \"m\", device \"bmc\", agent fence_x: ERROR: no; route\nusage"},
			FenceReport{Kind: FencedByAgent, Method: "m", Device: "bmc", Agent: "fence_x", Error: "ERROR: no; route\nusage"}},
		{Entry{Result: Failure, Reason: "not fenced: it is alive"}, FenceReport{Kind: FencedByAgent, Error: "not fenced: it is alive"}},
		{Entry{Reason: "it has no storage"}, FenceReport{Kind: FencedByAgent, Cause: "it has no storage"}},
		{Entry{By: "root@n2", Reason: "overridden: lost"}, FenceReport{Kind: FencedByOverride, Cause: "lost"}},
		{Entry{By: "root@n2", Reason: "overridden"}, FenceReport{Kind: FencedByOverride}},
		{Entry{By: "root@n2 (fence_node)", Reason: `lost; method "m", device "pdu"`}, FenceReport{Kind: FencedOnRequest, Cause: "lost", Method: "m", Device: "pdu"}},
	} {
		if got := c.entry.Fencing(); got != c.want {
			t.Errorf("Fencing(%q) = %+v; want %+v", c.entry.Reason, got, c.want)
		}
	}
}

func TestRedactedCoversTheFacts(t *testing.T) {
	e := Entry{Reason: "secret", Fence: &FenceReport{Cause: "secret", Error: "secret"}}
	got, _ := json.Marshal(e.Redacted(strings.NewReplacer("secret", "***").Replace))
	if strings.Contains(string(got), "secret") || e.Fence.Error != "secret" {
		t.Errorf("the result is %s, and the original has %+v", got, e.Fence)
	}
}
