// Luci is the cluster's web interface. It shows the cluster in a browser and offers the operations of
// clusvcadm. See luci(8).
//
// Luci runs as two processes. `luci` serves the pages and is unprivileged. `luci login` runs as root and does
// two things for the unprivileged process: it checks passwords with PAM, and it connects to cmand as the user
// who logged in.
//
// Both processes stay in the foreground and log to standard error. The exit status is 0 after SIGTERM or
// SIGINT, 1 if the process cannot serve, and 64 for a usage error.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/web/login"
	"fangnetz/internal/web/luci"
	"fangnetz/internal/web/metrics"

	"fangnetz/internal/sys/getopt"
	"github.com/urfave/cli/v2"
)

// version is set by the linker.
var version = "unreleased"

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

// errUsage is the error for an invalid option or operand.
type errUsage struct{ error }

func run(args []string, stdout, stderr io.Writer) int {
	stdout = getopt.Checked(stdout)
	var o luci.Options
	log := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{} // the journal adds its own timestamps
		}
		return a
	}}))
	usage := func(_ *cli.Context, err error, _ bool) error { return errUsage{err} }
	checked := func(do func(context.Context) error) cli.ActionFunc {
		return func(c *cli.Context) error {
			if c.Args().Present() {
				return errUsage{fmt.Errorf("unexpected argument %q", c.Args().First())}
			}
			ctx, stop := signal.NotifyContext(c.Context, syscall.SIGTERM, syscall.SIGINT)
			defer stop()
			return do(ctx)
		}
	}
	app := &cli.App{
		Name: "luci", Usage: "web interface for the cluster", Version: version, Writer: stdout, ErrWriter: stderr,
		Description:     "Normally started by systemd. See luci(8). Examples:\n\nsystemctl enable --now luci\nluci metrics",
		HideHelpCommand: true, ExitErrHandler: func(*cli.Context, error) {}, OnUsageError: usage,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "listen", Usage: "serve HTTPS on `ADDRESS`:PORT", DefaultText: ":8084, or none with --metrics", EnvVars: []string{"LUCI_LISTEN"}, Destination: &o.Listen},
			&cli.StringFlag{Name: "certificate", Usage: "read key and certificate from `FILE`, which is generated if missing", Value: "/var/lib/luci/certs/host.pem", EnvVars: []string{"LUCI_CERTIFICATE"}, Destination: &o.Certificate},
			&cli.StringFlag{Name: "metrics", Usage: "serve Prometheus metrics on `ADDRESS`:PORT without authentication (default: disabled)", EnvVars: []string{"LUCI_METRICS"}, Destination: &o.Metrics},
			&cli.StringFlag{Name: "login-socket", Usage: "authenticate users through the socket `FILE`", Value: "/run/luci/login", Destination: &o.LoginSocket},
		},
		Action: checked(func(ctx context.Context) error { return luci.Serve(ctx, o, log) }),
		Commands: []*cli.Command{{
			Name: "login", Usage: "run the authentication service (requires root)", HideHelpCommand: true, OnUsageError: usage,
			Action: checked(func(ctx context.Context) error { return luci.ServeLogins(ctx, o.LoginSocket, log) }),
		}, {
			Name: "check-login", Hidden: true, HideHelpCommand: true, OnUsageError: usage, Action: func(*cli.Context) error { return login.Check() },
		}, {
			Name: "metrics", Usage: "print the metrics, or write them to a file for node_exporter", ArgsUsage: "[FILE]", HideHelpCommand: true, OnUsageError: usage,
			Action: func(c *cli.Context) error {
				if c.Args().Len() > 1 {
					return errUsage{errors.New("metrics accepts at most one file name")}
				}
				return metrics.Write(stdout, c.Args().First(), metrics.NewRegistry(wire.New("")))
			},
		}},
	}
	err := cmp.Or(app.Run(args), getopt.Lost(stdout))
	if err == nil {
		return 0
	}
	fmt.Fprintf(stderr, "luci: %v\n", err)
	if _, ok := errors.AsType[errUsage](err); ok {
		return 64
	}
	return 1
}
