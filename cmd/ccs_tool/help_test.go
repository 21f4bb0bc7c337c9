package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

func TestHelpCoversEveryOption(t *testing.T) {
	noInput := func(args []string, stdout, stderr io.Writer) int { return run(args, nil, stdout, stderr) }
	wiretest.Help(t, noInput, "ccs_config_validate", validateLetters)
	wiretest.Help(t, noInput, "ccs_test", "hV")
	text := wiretest.Help(t, noInput, "ccs_tool", "hV", "verbose")
	for _, s := range compatOf(cluster.Release318).family {
		if !strings.Contains(text, "\n   "+s.name+" ") {
			t.Errorf("--help does not list the command %s", s.name)
		}
		var out strings.Builder
		status := noInput([]string{"ccs_tool", s.name, "--help"}, &out, io.Discard)
		got, want := wiretest.Found(out.String(), `(?m)^ -(\w) `), wiretest.Found(s.letters, `(\w)`)
		if status != 0 || !slices.Equal(got, want) {
			t.Errorf("%s --help: exit status %d, lists %q; the options are %q", s.name, status, got, want)
		}
	}
}

func TestLostOutput(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("CMAND_SOCKET", "none")
	noInput := func(args []string, stdout, stderr io.Writer) int { return run(args, nil, stdout, stderr) }
	wiretest.FullDisk(t, noInput, nil, "ccs_tool create -c c alpha", "ccs_tool addnode -c c -n 1 n1")
	wiretest.FullDisk(t, noInput, []string{"ccs_tool lsnode -c c", "ccs_tool check c", "ccs_config_validate -f c"})
}
