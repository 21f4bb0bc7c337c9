package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// With --activate all members have a configuration or none, and no node is left
// without a file to start from.
func TestActivate(t *testing.T) {
	const old = `<cluster name="a" config_version="3"><clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/>` +
		`<clusternode name="n3" nodeid="3"/></clusternodes></cluster>`
	no := false
	for _, tc := range []struct {
		name    string
		args    string
		down    []string // no cmand runs there
		away    []string // not reached
		refuses error
		has     string // who has version 4 then
		output  string // part of the output
		exit    int
	}{
		{"all are members", "--sync --activate", nil, nil, nil, "n1 n2 n3", "", 0},
		{"members need no ssh", "--sync --activate", nil, []string{"n2", "n3"}, nil, "n1 n2 n3", "", 0},
		{"a new node gets its file", "--sync --activate", []string{"n3"}, nil, nil, "n1 n2 n3", "", 0},
		{"one that is away learns it later", "--sync --activate", []string{"n3"}, []string{"n3"}, nil, "n1 n2", "n3 does not have the new configuration yet", 0},
		{"this one does not run", "--sync --activate", []string{"n1"}, nil, nil, "n1 n2 n3", "", 0},
		{"none runs", "--sync --activate", []string{"n1", "n2", "n3"}, nil, nil, "n1 n2 n3", "", 0},
		{"none runs where it is known", "--sync --activate", []string{"n1", "n2", "n3"}, []string{"n2"}, nil, "", "Unable to connect to n2", 1},
		{"refused", "--sync --activate", nil, nil, &refused{"not quorate"}, "", "ccs: not quorate", 1},
		{"refused, an edit", "--incversion --activate", nil, nil, &refused{"not quorate"}, "", "ccs: not quorate", 1},
		{"an edit", "--incversion --activate", nil, nil, nil, "n1 n2 n3", "4", 0},
		{"an edit where none runs", "--incversion --activate", []string{"n1", "n2", "n3"}, nil, nil, "n1 n2 n3", "4", 0},
		{"an edit where the others run", "--incversion --activate", []string{"n1"}, nil, nil, "n1 n2 n3", "4", 0},
		{"an edit that the others refuse", "--incversion --activate", []string{"n1"}, nil, &refused{"not quorate"}, "", "ccs: not quorate", 1},
		{"an edit where the others may run", "--incversion --activate", []string{"n1"}, []string{"n2", "n3"}, nil, "", "Unable to connect to n2", 1},
		{"the removed one may run", "--rmnode n3 --activate", []string{"n1", "n2"}, []string{"n3"}, nil, "", "Unable to connect to n3", 1},
		{"not activated", "--sync", nil, nil, nil, "n1 n2 n3", "", 0},
		{"not activated, one away", "--sync", nil, []string{"n2"}, nil, "n1", "Unable to connect to n2", 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := &world{g: &golden{hosts: map[string]*hostCase{}}, confs: map[string]string{}, down: tc.down, refuses: tc.refuses}
			for _, name := range []string{"n1", "n2", "n3"} {
				w.g.hosts[name], w.confs[name] = &hostCase{}, old
				if slices.Contains(tc.away, name) {
					w.g.hosts[name].Reachable = &no
				}
			}
			var out bytes.Buffer
			c := &command{stdout: &out, stderr: &out, host: w.host}
			exit := c.run(t.Context(), append([]string{"-h", "n1"}, strings.Fields(tc.args)...))
			var has []string
			for _, name := range []string{"n1", "n2", "n3"} {
				if strings.Contains(w.confs[name], `config_version="4"`) {
					has = append(has, name)
				} else if w.confs[name] != old {
					t.Errorf("%s has %s", name, w.confs[name])
				}
			}
			if tc.name == "members need no ssh" && strings.Contains(out.String(), "no answer") {
				t.Errorf("it asks them:\n%s", &out)
			}
			if got := fmt.Sprint(strings.Join(has, " "), exit); got != fmt.Sprint(tc.has, tc.exit) || !strings.Contains(out.String(), tc.output) {
				t.Errorf("%s have it, exit status %d, it says\n%s", has, exit, &out)
			}
		})
	}
}

// A file does not grow with each sync, whatever was edited in between.
func TestSyncsDoNotIndentFurther(t *testing.T) {
	for name, text := range map[string]string{
		"indented": "<cluster config_version=\"1\" name=\"a\">\n  <clusternodes>\n    <clusternode name=\"n1\" nodeid=\"1\"/>\n  </clusternodes>\n" +
			"  <!-- machines -->\n  <rm> \n    <vm name=\"v\"/> <vm name=\"w\"/>\n\n  </rm>\n</cluster>\n",
		"on one line": `<cluster config_version="1" name="a"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes><rm><vm name="v"/><vm name="w"/></rm></cluster>`,
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{g: &golden{hosts: map[string]*hostCase{"n1": {}}}, confs: map[string]string{"n1": text}}
			ccs := func(args ...string) {
				t.Helper()
				var out bytes.Buffer
				if exit := (&command{stdout: &out, stderr: &out, host: w.host}).run(t.Context(), append([]string{"-h", "n1"}, args...)); exit != 0 {
					t.Fatalf("ccs %s: %d, %s", args, exit, &out)
				}
			}
			for _, edit := range []string{"--incversion", "--addvm=x", "--rmvm=v", "--rmvm=x"} {
				ccs(edit)
				ccs("--sync")
				first := w.confs["n1"]
				for range 3 {
					ccs("--sync")
				}
				if len(w.confs["n1"]) > len(first)+1 { // the version may have a digit more
					t.Errorf("after %s and one sync:\n%s\nafter three more:\n%s", edit, first, w.confs["n1"])
				}
			}
		})
	}
}
