package resource

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
)

func TestSeconds(t *testing.T) {
	for text, want := range map[string]int{"7": 7, "1h30m": 5400, "2D": 172800, "-5": 5, "3x7": 7, "": 0, "1m 5": 65, "1w": 604800,
		"99999999999999": 1<<31 - 1, "99999999y9y": 1<<31 - 1, "s": 0} {
		if got := *seconds(&text); got != want {
			t.Errorf("seconds(%q) = %d; want %d", text, got, want)
		}
	}
}

const agent = `<resource-agent name="x"><parameters>%</parameters></resource-agent>`

func TestParameters(t *testing.T) {
	for _, c := range []struct{ name, in, want, notes string }{
		{"the primary one changes places with the first", `<parameter name="a"/><parameter name="b"/><parameter name="c" primary="yes"/>`, "c b a", ""},
		{"two of them", `<parameter name="a" primary="1"/><parameter name="b" primary="1"/>`, "", "Multiple primary definitions for resource type x"},
		{"one that inherits", `<parameter name="a" primary="1" inherit="name"/>`, "", "Can not inherit and be primary, unique, or required"},
		{"none", "", "", ""},
	} {
		typ, notes, err := parseMetadata(strings.NewReader(strings.Replace(agent, "%", c.in, 1)))
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		var names []string
		if typ != nil {
			for _, p := range typ.Parameters {
				names = append(names, p.Name)
			}
		}
		if got := strings.Join(names, " "); got != c.want || strings.Join(notes, "|") != c.notes || (typ == nil) != (c.notes != "") {
			t.Errorf("%s: %q, %q; want %q, %q", c.name, got, notes, c.want, c.notes)
		}
	}
}

// RHEL's fs.sh says that it is in Latin 1.
func TestEncoding(t *testing.T) {
	text := `<?xml version="1.0" encoding="ISO-8859-1" ?>` + "<resource-agent name=\"fs\"><shortdesc>\xe9</shortdesc></resource-agent>"
	if typ, _, err := parseMetadata(strings.NewReader(text)); err != nil || typ.About != "é" {
		t.Errorf("it is read as %+v, %v", typ, err)
	}
}

// Each file that may be executed is asked; what is no agent is passed over.
func TestInstalled(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	is := func(name string) string { return "#!/bin/sh\necho '<resource-agent name=\"" + name + "\"/>'; exit 1\n" }
	write("b.sh", is("Beta"), 0o755)
	write("a", is("alpha"), 0o700)
	write("old~", is("old"), 0o755)
	write("c.rpmnew", is("gamma"), 0o755)
	write("plain", is("plain"), 0o644)
	write("mute", "#!/bin/sh\n", 0o755)
	write("broken", "#!/bin/sh\necho '<resource-agent'\n", 0o755)
	write("action.sh", is("action"), 0o755)
	write("floods", "#!/bin/sh\nyes\n", 0o755)
	write("fence_scsi_check_hardreboot", "#!/bin/sh\ntouch "+dir+"/reset\n", 0o755)
	agents, notes, err := Installed(context.Background(), dir)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, a := range agents {
		got = append(got, a.Name+" "+a.Agent+" "+strings.TrimPrefix(a.Path, dir))
	}
	if diff := cmp.Diff([]string{"alpha a /a", "Beta b.sh /b.sh"}, got); diff != "" {
		t.Errorf("agents differ (-want +got):\n%s", diff)
	}
	if _, err := os.Stat(dir + "/reset"); err == nil {
		t.Error("a fence agent's program was run")
	}
	said := map[Note]bool{}
	for _, n := range notes {
		said[n] = true
	}
	for _, want := range []Note{{Text: "Loading resource rule from " + dir + "/a"}, {Text: "Loading resource rule from " + dir + "/mute"},
		{Text: "Error: Resource type 'action' is reserved", Warning: true},
		{Text: dir + "/floods meta-data did not finish; fix or remove the agent", Warning: true, Hung: true},
		{Text: "Warning: Ignoring " + dir + "/c.rpmnew: Bad extension .rpmnew", Warning: true}} {
		if !said[want] {
			t.Errorf("%+v is not said; notes %+v", want, notes)
		}
	}
	write("d.sh", is("ALPHA"), 0o755)
	agents, notes, err = Installed(context.Background(), dir)
	if err != nil || len(agents) != 2 || !slices.ContainsFunc(notes, func(n Note) bool { return n.Warning && strings.HasSuffix(n.Text, ": Duplicate") }) {
		t.Errorf("with a duplicate %d agents, %v, notes %+v; want 2, and that it is said", len(agents), err, notes)
	}
	all := agents.Over(shippedTypes(t))
	if len(all) != len(shippedTypes(t))+2 || all[len(all)-1].Name != "bind-mount" || all[0].Name != "alpha" {
		t.Errorf("%d types from %s to %s", len(all), all[0].Name, all[len(all)-1].Name)
	}
}

// RHEL 5 had fewer types, and others of some attributes.
func TestShippedThen(t *testing.T) {
	then, err := Shipped(cluster.Release2)
	if err != nil || then.Find("drbd") != nil || len(then) != len(shippedTypes(t))-4 {
		t.Fatalf("%d types, %v", len(then), err)
	}
	var names []string
	for _, p := range then.Find("service").Parameters {
		names = append(names, p.Name)
	}
	want := "name domain autostart hardrecovery exclusive nfslock recovery depend max_restarts restart_expire_time"
	if got := strings.Join(names, " "); got != want {
		t.Errorf("service has %s; want %s", got, want)
	}
}

func FuzzParseMetadata(f *testing.F) {
	files, err := shipped.ReadDir("agents")
	if err != nil {
		f.Fatal(err)
	}
	for _, file := range files {
		text, err := shipped.ReadFile("agents/" + file.Name())
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text))
	}
	f.Fuzz(func(t *testing.T, text string) {
		typ, _, err := parseMetadata(strings.NewReader(text))
		if typ != nil && (err != nil || typ.Name == "") {
			t.Errorf("%q gives %+v, %v", text, typ, err)
		}
	})
}

func TestSlowAgentKeepsItsMetadata(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	if err := os.WriteFile(path, []byte("#!/bin/sh\necho metadata\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	ask(t.Context(), path)
	if a := ask(expired, path); !a.hung || string(a.text) != "metadata\n" {
		t.Errorf("after a timeout: %q, hung %v; want the earlier metadata", a.text, a.hung)
	}
}
