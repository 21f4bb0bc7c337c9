// Cmannotifyd runs the administrator's scripts when the state of the cluster changes. See
// cmannotifyd(8).
//
// It watches the events of this node's cmand, stays in the foreground, and logs to standard error. The
// exit status is 0 after a signal and 1 for a usage error.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
	"fangnetz/internal/sys/wait"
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
	return getopt.Run(&help, args, stdout, stderr, func(ctx context.Context, args []string) int {
		return serve(ctx, args, stdout, stderr)
	})
}

func serve(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	d := &daemon{client: wire.New(""), dirs: scriptDirs{"/etc/cluster/cman-notify.d", "/etc/cluster/alert.d"},
		log: slog.New(slog.NewTextHandler(stderr, nil)), output: os.Stderr, limit: time.Minute, pause: 2 * time.Second}
	for opt, err := range getopt.Parse(args[1:], letters) {
		switch {
		case err != nil:
			fmt.Fprintf(stderr, "cmannotifyd: %v\n%s", err, usage)
			return 1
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
}

// backlog is the number of events that can be queued while slow scripts run.
const backlog = 1000

// follow watches the cluster status and queues an event for each change, until ctx is done. A separate
// goroutine runs the scripts for the events, one at a time.
func (d *daemon) follow(ctx context.Context) {
	queue := make(chan event, backlog)
	var wg sync.WaitGroup
	defer wg.Wait()
	tracked := incidents{open: map[string]*incident{}}
	wg.Go(func() {
		tick := time.Tick(time.Second)
		for {
			select {
			case <-tick:
				for _, ev := range tracked.due(time.Now()) {
					d.notify(ctx, ev)
				}
			case ev := <-queue:
				d.notify(ctx, ev)
			case <-ctx.Done():
				return
			}
		}
	})
	var last *cluster.Status
	silent := false
	for ctx.Err() == nil {
		err := d.client.Watch(ctx, func(ev wire.Event) error {
			silent = false
			if last != nil {
				for _, happened := range compare(*last, ev.Status) {
					select {
					case queue <- happened:
					default:
						d.log.Warn("dropped an event because the scripts are too slow", "event", happened.text)
					}
				}
			}
			last = &ev.Status
			tracked.observe(ev.Status, time.Now())
			return nil
		})
		if !silent && ctx.Err() == nil && !errors.Is(err, context.Canceled) {
			d.log.Warn("cmand is not responding; reconnecting", "err", err)
			silent = true
		}
		wait.Sleep(ctx, d.pause)
	}
}
