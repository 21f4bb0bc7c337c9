package wiretest

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Help checks the output of "command --help" and returns it. It must list exactly the
// options that the parser is given as letters and long, show an example, and fit in 80
// columns.
func Help(t *testing.T, run func(args []string, stdout, stderr io.Writer) int, command, letters string, long ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	if status := run([]string{command, "--help"}, &stdout, &stderr); status != 0 || stderr.Len() > 0 {
		t.Fatalf("%s --help: exit status %d, stderr %q", command, status, &stderr)
	}
	FullDisk(t, run, []string{command + " --help"})
	text := stdout.String()
	_, options, _ := strings.Cut(text, "\nOPTIONS:\n")
	options, examples, _ := strings.Cut(options, "\nEXAMPLES:\n")
	syntax := strings.Join(Found(options, `(?m)^  ( -\S+(?: \S+)*)`), "\n")

	want := append(Found(letters, `(\w)`), "help")
	for _, name := range long {
		want = append(want, strings.TrimRight(name, ":"))
	}
	slices.Sort(want)
	if got := Found(syntax, ` --?(\w[\w-]*)`); !slices.Equal(got, want) {
		t.Errorf("%s --help lists %q; the options are %q", command, got, want)
	}
	if !strings.Contains(examples, "   "+command) {
		t.Errorf("%s --help has no example", command)
	}
	for _, line := range regexp.MustCompile(`.{81,}`).FindAllString(text, -1) {
		t.Errorf("%s --help has a line of more than 80 columns: %s", command, line)
	}
	return text
}
