package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"

	"github.com/urfave/cli/v2"
)

// reloadCommand is `cmand reload`, which systemctl reload runs. Like ccs_tool update, it activates this
// node's cluster.conf on all nodes. A file that is already active is not an error, so the command can be run
// on every node.
func reloadCommand(p *paths, stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: "reload", Usage: "activate this node's cluster.conf on all nodes", HideHelpCommand: true,
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usageError{fmt.Errorf("unexpected argument %q", c.Args().First())}
			}
			return reload(c.Context, *p, stdout)
		},
	}
}

func reload(ctx context.Context, p paths, stdout io.Writer) error {
	text, err := conf.ReadFile(p.config)
	if err != nil {
		return fmt.Errorf("cannot read the configuration: %v", err)
	}
	client := wire.New(p.socket)
	now, err := client.Config(ctx, 0)
	if err != nil {
		return fmt.Errorf("cannot contact cmand: %s", wire.SystemError(err))
	}
	if bytes.Equal(now.Text, conf.Portable(text)) {
		fmt.Fprintf(stdout, "Version %d is already active\n", now.Version)
		return nil
	}
	answer, err := client.Update(ctx, p.config, text)
	if err != nil {
		return fmt.Errorf("%s; the update may or may not have been made", wire.SystemError(err))
	}
	problems := slices.Concat(answer.Warnings, answer.UndoWarnings(), answer.Faults)
	for _, n := range answer.Nodes {
		problems = append(problems, n.Node+": "+n.Problem)
	}
	if len(answer.Faults) > 0 || answer.Problem != "" {
		return errors.New(strings.TrimSpace(strings.Join(append(problems, answer.Problem), "\n")))
	}
	// These problems are not fatal, because the affected nodes catch up later.
	for _, problem := range problems {
		fmt.Fprintln(stdout, problem)
	}
	fmt.Fprintf(stdout, "Updated from version %d to %d\n", answer.From, answer.To)
	return nil
}
