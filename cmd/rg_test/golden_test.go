package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// result is what a run of the command leaves behind.
type result struct {
	stdout, stderr string
	exit           int
}

// play runs rg_test in the form of a release, on a host without agents.
func play(t *testing.T, compat string, args ...string) result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	c := &command{stdout: &stdout, stderr: &stderr, installed: filepath.Join(t.TempDir(), "none"), compat: compatOf(cluster.ReleaseOf(compat))}
	exit := c.run(context.Background(), args)
	return result{stdout.String(), stderr.String(), exit}
}

// Each answer of the original is ours. Rules has types after its own that it did
// not know.
func TestSameAsTheOriginal(t *testing.T) {
	cases := wiretest.Cases(t, "rg_test")
	if len(cases) < 26 {
		t.Fatalf("%d cases; want all", len(cases))
	}
	for name, texts := range cases {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range texts {
				if strings.HasSuffix(name, ".conf") {
					if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
						t.Fatal(err)
					}
				}
			}
			for name, want := range texts {
				asked, ok := strings.CutSuffix(name, ".stdout")
				if !ok {
					continue
				}
				got := play(t, "", words(dir, asked)...)
				exit, given := texts[asked+".exit"]
				if asked == "rules" {
					got.stdout, _, _ = strings.Cut(got.stdout, "Resource Rules for \"bind-mount\"\n")
				}
				if diff := cmp.Diff(want, got.stdout); diff != "" {
					t.Errorf("%s differs (-original +ours):\n%s", asked, diff)
				}
				if given && strings.TrimSpace(exit) != strconv.Itoa(got.exit) {
					t.Errorf("%s exits %d; want %s", asked, got.exit, exit)
				}
			}
		})
	}
}

// words are the words for a case's name: start-service-web.
func words(dir, asked string) []string {
	conf := filepath.Join(dir, "cluster.conf")
	switch asked {
	case "rules":
		return []string{"rules"}
	case "tree":
		return []string{"test", conf}
	case "delta":
		return []string{"delta", filepath.Join(dir, "old.conf"), filepath.Join(dir, "new.conf")}
	}
	return append([]string{"noop", conf}, strings.SplitN(asked, "-", 3)...)
}
