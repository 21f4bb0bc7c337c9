package getopt

import (
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// Help is the content that --help prints. Unlike the RHCS usage text of -h, it covers every option.
type Help struct {
	Name     string
	Summary  string
	Usage    []string // synopsis lines, without the program name
	Commands []Item
	Options  []Item // without --help itself
	Ignored  string // option letters that are accepted for compatibility and have no effect
	Examples []string

	// CommandUsage returns the text for "NAME COMMAND --help", or "" to print the whole
	// help. It may be nil.
	CommandUsage func(command string) string
}

// Item is the syntax of an option or a command, such as "-m NODE", and its description. An item without
// a syntax is the heading of a group.
type Item [2]string

// helpTemplate follows urfave/cli's default layout, which cmand and luci use.
const helpTemplate = `{{define "items"}}{{range $i, $item := .}}{{if index . 0}}
   {{printf "%-23s" (index . 0)}} {{wrap (index . 1) 27}}{{else}}{{if $i}}
{{end}}
 {{index . 1}}:{{end}}{{end}}{{end -}}
NAME:
   {{.Name}} - {{.Summary}}

USAGE:{{range .Usage}}
   {{$.Name}} {{.}}{{end}}
{{if .Commands}}
COMMANDS:{{template "items" .Commands}}
{{end}}
OPTIONS:{{template "items" .Options}}
{{if .Ignored}}
   Accepted for compatibility and ignored:
   -{{join (split .Ignored "") " -"}}
{{end}}
EXAMPLES:{{range .Examples}}
   {{.}}{{end}}

See {{.Name}}(8) for details and exit codes.
`

// wantsHelp reports whether --help is among the options. It takes precedence over all
// others, so that adding it to a command line never performs the action.
func wantsHelp(args []string) bool {
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	return slices.Contains(args, "--help")
}

func (h Help) print(w io.Writer, command string) {
	if h.CommandUsage != nil {
		if text := h.CommandUsage(command); text != "" {
			io.WriteString(w, text)
			return
		}
	}
	h.Options = slices.Concat(h.Options, []Item{{"--help", "print this help"}})
	cli.HelpPrinterCustom(w, helpTemplate, h, map[string]any{"wrapAt": func() int { return 79 }, "split": strings.Split})
}
