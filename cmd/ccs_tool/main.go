// Ccs_tool edits cluster.conf, lists its contents, and activates it on all nodes. See ccs_tool(8).
//
// Requested output goes to stdout: lists, values and the main usage message. Error messages go to stderr as
// `ccs_tool: ...`. A subcommand's usage message, which is printed after an invalid option, also goes to
// stderr.
//
// When invoked as ccs_config_validate, ccs_config_dump or ccs_test, it acts as that program
// (validate.go, dump.go, ccstest.go).
//
// RHCS_COMPAT selects the RHEL release whose behavior is emulated (compat.go).
//
// The exit status is 0 on success, 1 on failure, and 255 for a query without a result. An RHCS
// subcommand also exits with 0 after printing its usage, even if an option was invalid.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

func main() { os.Exit(run(os.Args, os.Stdin, os.Stdout, os.Stderr)) }

func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	c := &command{stdin: stdin, stdout: getopt.Checked(stdout), stderr: stderr, client: wire.New(""), conf: defaultFile, host: confcheck.ThisHost(filepath.Dir(defaultFile)),
		compat: compatOf(cluster.ReleaseOf(os.Getenv("RHCS_COMPAT")))}
	return getopt.Run(c.compat.helpFor(filepath.Base(args[0])), args, c.stdout, stderr, func(ctx context.Context, args []string) int {
		switch filepath.Base(args[0]) {
		case "ccs_config_validate":
			return c.validate(ctx, args[1:])
		case dumpHelp.Name:
			return c.dump(ctx, args[1:])
		case "ccs_test":
			return c.test(ctx, args[0], args[1:])
		}
		return c.act(ctx, args[0], args[1:])
	})
}

// defaultFile is the path of cluster.conf. Tests use other paths.
const defaultFile = "/etc/cluster/cluster.conf"

// command is one run of ccs_tool.
type command struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	client         *wire.Client
	conf           string // the default file to edit, list and check
	host           *confcheck.Host
	compat         compatMode
	verbose        bool
	force          bool // the update may undo later changes
}

// act dispatches on the first argument, which must match exactly (docs/dev/rhcs/ccs_tool.md, "Command line, 3.x").
func (c *command) act(ctx context.Context, argv0 string, args []string) int {
	if len(args) > 0 && args[0] == "-verbose" {
		if c.verbose, args = true, args[1:]; len(args) == 0 {
			return c.tooFew()
		}
	}
	if len(args) == 0 {
		args = []string{"help"}
	}
	word, args := args[0], args[1:]
	if i := slices.Index(args, "--force"); word == "update" && i >= 0 {
		c.force, args = true, slices.Delete(args, i, i+1)
	}
	switch {
	case word == "-h" && !c.verbose || word == "help":
		io.WriteString(c.stdout, c.compat.usage)
		return 0
	case word == "-V" && !c.verbose:
		fmt.Fprintf(c.stdout, "%s %s\n", argv0, version)
		return 0
	case word == "update" && len(args) == 0, word == "upgrade" && c.compat.distributes && len(args) == 0:
		return c.tooFew()
	case word == "update" && getopt.Surplus(args, 1, "ccs_tool update FILE    # for a preview, use ccs_tool diff FILE").Refused(c.stderr, argv0):
		return 1
	case word == "update":
		getopt.Changing(c.stdout)
		return c.update(ctx, args[0])
	case word == "upgrade" && c.compat.distributes:
		return c.upgrade(args[0])
	case word == "query" && c.compat.queries:
		return c.query(ctx, args)
	}
	if s, ok := c.compat.subcommand(word); ok {
		return c.subcommand(ctx, s, args)
	}
	fmt.Fprintf(c.stderr, "Unknown command, %s.\nTry 'ccs_tool help' for help.\n", word)
	return 1
}

func (c *command) tooFew() int {
	fmt.Fprint(c.stderr, "Too few arguments.\nTry 'ccs_tool help' for help.\n")
	return 1
}
