// Cmannotifyd runs the administrator's scripts when the state of the cluster changes. See
// cmannotifyd(8).
//
// It watches the events of this node's cmand, stays in the foreground, and logs to standard error. The
// exit status is 0 after a signal and 1 for a usage error.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/alert"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

var version = "unknown" // set by the linker

const letters = "dfhV"

const usage = `Usage:

cmannotifyd [options]

Options:

  -d	       Write what the scripts print to the log
  -f	       Stay in the foreground (always done)
  -h	       Print this help, then exit
  -V	       Print program version information, then exit
`

func main() { os.Exit(run(os.Args, os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	stdout = getopt.Checked(stdout)
	return getopt.Run(&help, args, stdout, stderr, func(ctx context.Context, args []string) int {
		return serve(ctx, args, stdout, stderr)
	})
}

func serve(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	d := &daemon{client: wire.New(""), dirs: scriptDirs{"/etc/cluster/cman-notify.d", alert.Dir},
		outboxFile: cluster.StateDir + "/messages.json", results: alert.Results{StateDir: cluster.StateDir}, procDir: "/proc",
		log: slog.New(slog.NewTextHandler(stderr, nil)), output: os.Stderr, limit: time.Minute, pause: 2 * time.Second}
	test := false
	for opt, err := range getopt.Parse(args[1:], letters, "test") {
		switch {
		case err != nil:
			fmt.Fprintf(stderr, "cmannotifyd: %v\n%s", err, usage)
			return 1
		case opt.Long == "test":
			test = true
		case opt.Letter == 'd':
			d.debug = true
		case opt.Letter == 'h':
			io.WriteString(stdout, usage)
			return 0
		case opt.Letter == 'V':
			fmt.Fprintf(stdout, "cmannotifyd %s\n", version)
			return 0
		case opt.Letter == 0:
			fmt.Fprintf(stderr, "cmannotifyd: unexpected argument %q\n%s", opt.Arg, usage)
			return 1
		}
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if test {
		getopt.Changing(stdout)
		return d.sendTest(ctx, stdout, stderr)
	}
	d.follow(ctx)
	return 0
}

// scriptDirs holds the script directories. `cman` is for RHCS scripts, which receive only the events that have a
// CMAN_NOTIFICATION value. `alert` is for scripts that receive every kind of event.
type scriptDirs struct{ cman, alert string }

// daemon is the state of a cmannotifyd process.
type daemon struct {
	client *wire.Client
	dirs   scriptDirs
	log    *slog.Logger
	debug  bool
	output *os.File      // receives the scripts' output if debug is set
	limit  time.Duration // timeout for one script
	pause  time.Duration // delay before reconnecting to cmand

	outboxFile string
	results    alert.Results
	procDir    string     // the mount point of proc(5)
	running    sync.Mutex // held while a script runs that takes events
}
