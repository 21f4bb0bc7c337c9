package getopt

import (
	"context"
	"io"
	"strings"
	"testing"
)

func TestHelpReplacesTheAction(t *testing.T) {
	help := &Help{Name: "tool", CommandUsage: func(command string) string { return map[string]string{"add": "usage of add"}[command] }}
	for line, want := range map[string]string{
		"tool --help":        "NAME:\n   tool",
		"tool -d web --help": "NAME:\n   tool",
		"tool add x --help":  "usage of add",
		"tool -- --help":     "action",
		"tool -h":            "action",
		"tool":               "action",
	} {
		var out strings.Builder
		Run(help, strings.Fields(line), &out, &out, func(context.Context, []string) int {
			out.Reset()
			io.WriteString(&out, "action")
			return 0
		})
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("%s printed %q; want %q", line, &out, want)
		}
	}
}
