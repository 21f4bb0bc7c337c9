package app

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// cmand runs the command and returns what it said.
func cmand(args ...string) (status int, stdout, stderr string) {
	var out, errs bytes.Buffer
	status = Run(append([]string{"cmand"}, args...), &out, &errs)
	return status, out.String(), errs.String()
}

func TestUsageAndManualAgree(t *testing.T) {
	_, usage, _ := cmand("--help")
	page, err := os.ReadFile("../../../man/cmand.8")
	if err != nil {
		t.Fatal(err)
	}
	inUsage := regexp.MustCompile(`(?m)^   --([a-z-]+)`).FindAllStringSubmatch(usage, -1)
	inPage := regexp.MustCompile(`(?m)^\.It Fl -([a-z-]+)`).FindAllStringSubmatch(string(page), -1)
	names := func(found [][]string) (all []string) {
		for _, f := range found {
			all = append(all, f[1])
		}
		slices.Sort(all)
		return all
	}
	if u, p := names(inUsage), names(inPage); len(u) < 5 || !slices.Equal(u, p) {
		t.Errorf("usage has options %v, the manual %v", u, p)
	}
}

func TestRefusals(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, c := range []struct {
		fact    string
		args    []string
		status  int
		message string
	}{
		{"an unknown option", []string{"--frob"}, 64, "frob"},
		{"an operand", []string{"start"}, 64, `unexpected argument "start"`},
		{"an unknown option of simulate", []string{"simulate", "--frob"}, 64, "frob"},
		{"an operand of simulate", []string{"simulate", "down"}, 64, `unexpected argument "down"`},
		{"an unknown option of doctor", []string{"doctor", "--frob"}, 64, "frob"},
		{"an operand of doctor", []string{"doctor", "node1"}, 64, `unexpected argument "node1"`},
		{"an operand of reload", []string{"reload", "now"}, 64, `unexpected argument "now"`},
		{"a reload without cmand", []string{"--config", write("any", "<cluster/>"), "--socket", filepath.Join(dir, "s"), "reload"}, 1, "cannot contact cmand: No such file or directory"},
		{"an unknown option of doctor", []string{"doctor", "--frob"}, 64, "frob"},
		{"an operand of doctor", []string{"doctor", "node1"}, 64, `unexpected argument "node1"`},
		{"no configuration", []string{"--config", filepath.Join(dir, "none")}, 78, "none: no such file"},
		{"a broken configuration", []string{"--config", write("broken", "<cluster\n<cman/>")}, 78, "broken:1:"},
		{"a cluster name that is too long", []string{"--config", write("long", `<cluster name="sixteen-letters!" config_version="1">
<clusternodes><clusternode name="n" nodeid="1"/></clusternodes></cluster>`)}, 78, "15 characters or fewer"},
		{"a configuration of other hosts", []string{"--config", write("others", `<cluster name="c" config_version="1">
<clusternodes><clusternode name="192.0.2.77" nodeid="1"/></clusternodes></cluster>`)}, 1, "cannot find local node name"},
	} {
		t.Run(c.fact, func(t *testing.T) {
			status, stdout, stderr := cmand(c.args...)
			if status != c.status || stdout != "" || !strings.Contains(stderr, c.message) {
				t.Errorf("cmand %q = %d, stdout %q, stderr %q; want %d and %q", c.args, status, stdout, stderr, c.status, c.message)
			}
		})
	}
}
