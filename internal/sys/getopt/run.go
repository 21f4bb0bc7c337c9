package getopt

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"

	"github.com/urfave/cli/v2"
)

// Run runs a command as a urfave/cli application and returns its exit status. args starts with the program
// name. `action` receives args unparsed, and parses them itself with Parse. `help` is nil for a command that
// handles --help itself. If `action` prints to a Checked stdout, lost output fails the command.
func Run(help *Help, args []string, stdout, stderr io.Writer, action func(ctx context.Context, args []string) int) (status int) {
	stdout = Checked(stdout)
	app := &cli.App{
		Name:            filepath.Base(args[0]),
		SkipFlagParsing: true,
		HideHelp:        true,
		HideHelpCommand: true,
		HideVersion:     true,
		Writer:          stdout,
		ErrWriter:       stderr,
		Action: func(c *cli.Context) error {
			if help != nil && wantsHelp(args[1:]) {
				help.print(c.App.Writer, args[1])
				return nil
			}
			status = action(c.Context, args)
			return nil
		},
	}
	if err := cmp.Or(app.Run(args), Lost(stdout)); err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", args[0], err)
		return cmp.Or(status, 1)
	}
	return status
}
