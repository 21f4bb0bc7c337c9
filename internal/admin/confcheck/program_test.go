package confcheck

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestMissingProgram(t *testing.T) {
	for command, want := range map[string]string{"/no/such --password x": "/no/such", "A=1 no-such-check": "no-such-check", "/etc/passwd": "/etc/passwd",
		"": "", "sh -c x": "", "/bin/sh": "", "if x; then y; fi": "", "exit 0": "", "$CHECK": "", "[ -e x ]": "", "PATH=/opt check": "", "'/a b'": ""} {
		if got := missingProgram(command); got != want {
			t.Errorf("missingProgram(%q) = %q; want %q", command, got, want)
		}
	}
}

func TestMissingProgramIsNewOnlyOnce(t *testing.T) {
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><rm><vm name="db" ready_program="/no/such"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	h := ThisHost(t.TempDir())
	h.Resources = t.TempDir()
	for _, active := range []*conf.Document{nil, doc} {
		findings, _ := h.Check(t.Context(), Proposal{Next: doc, Active: active})
		i := slices.IndexFunc(findings, func(f conf.Fault) bool { return strings.Contains(f.Message, "ready_program of vm:db, /no/such,") })
		if i < 0 || findings[i].Severity != conf.Advice || findings[i].New != (active == nil) {
			t.Errorf("the findings are %#v", findings)
		}
	}
}
