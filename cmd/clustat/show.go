package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"reflect"
	"syscall"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
	"fangnetz/internal/sys/wait"
)

// ask requests the status from cmand, with c.patience as the timeout.
func (c *command) ask() (cluster.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	return wire.New("").Status(ctx)
}

// noAnswer prints why the request to cmand failed and returns the exit status
// (docs/dev/rhcs/clustat.md, "Messages").
func (c *command) noAnswer(err error) int {
	if errors.Is(err, context.DeadlineExceeded) {
		fmt.Fprintln(c.stderr, "Timed out waiting for a response from Resource Group Manager")
	} else {
		fmt.Fprintf(c.stderr, "Could not connect to CMAN: %s\n", wire.SystemError(err))
	}
	return 1
}

// show prints st. If `interval` is not 0, show then prints a fresh status after every interval. A signal ends
// the loop after one more status (docs/dev/rhcs/clustat.md, "Interval mode"). While cmand is unreachable, the
// output shows a cluster without members.
func (c *command) show(st cluster.Status, opts options, interval time.Duration) int {
	term := openTerminal(c.stdout)
	opts.columns, opts.terminal = term.columns, term.is
	facts := alarm.Facts{Status: st}
	if interval == 0 {
		return c.round(facts, opts, "")
	}
	clear := term.clear
	if opts.json {
		clear = ""
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	for {
		status := c.round(facts, opts, clear)
		if ctx.Err() != nil || getopt.Lost(c.stdout) != nil {
			return status
		}
		wait.Sleep(ctx, interval)
		if st, err := c.ask(); err != nil {
			c.noAnswer(err)
			facts = alarm.Facts{Status: cluster.Status{Cluster: cluster.Info{Name: facts.Status.Cluster.Name}}, NoStatus: wire.SystemError(err)}
		} else {
			facts = alarm.Facts{Status: st}
		}
	}
}

// round prints the status with a single write. Warnings, such as for a service that is active on several nodes,
// go to stderr, so that the table keeps its format for programs that parse it.
func (c *command) round(f alarm.Facts, opts options, clear string) int {
	st := f.Status
	readByPerson := !c.scripted || clear != "" // no program parses a screen that is redrawn
	onTerminal := opts.terminal && getopt.IsTerminal(c.stderr)
	opts.attended = readByPerson && onTerminal && !opts.xml && !opts.json
	var b bytes.Buffer
	b.WriteString(clear)
	status := render(&b, st, opts, c.now())
	// If stderr is redirected to stdout, warnings would corrupt the XML or JSON document.
	alone := (opts.xml || opts.json) && oneFile(c.stdout, c.stderr)
	if opts.xml && !opts.json && !alone {
		refusals(c.stderr, st, opts)
	}
	c.stdout.Write(b.Bytes())
	if opts.attended {
		io.WriteString(c.stderr, c.explain(f, opts))
	} else if !opts.watch && !alone {
		for _, alarm := range alarms(st, opts) {
			fmt.Fprintf(c.stderr, "Warning: %s\n", alarm)
		}
	}
	return status
}

// hinting returns the command for a step that writes only hints to stderr. A hint repeats the name that a script
// searches the output for.
func (c *command) hinting() *command {
	if !c.scripted {
		return c
	}
	silent := *c
	silent.stderr = io.Discard
	return &silent
}

// oneFile reports whether stdout and stderr are the same file or pipe, as with 2>&1. It returns false
// for a terminal.
func oneFile(stdout, stderr io.Writer) bool {
	out, ok := getopt.Unwrap(stdout).(*os.File)
	log, also := stderr.(*os.File)
	if !ok || !also {
		return false
	}
	a, err := out.Stat()
	b, other := log.Stat()
	return err == nil && other == nil && os.SameFile(a, b) && a.Mode()&os.ModeCharDevice == 0
}

// watch prints the status, and prints it again after every change, until a signal arrives or cmand
// exits.
func (c *command) watch(ctx context.Context, opts options) int {
	term := openTerminal(c.stdout)
	opts.columns, opts.terminal, opts.watch = term.columns, term.is, true
	clear := term.clear
	if opts.json {
		clear = ""
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	status := 0
	var last *cluster.Status
	err := wire.New("").Watch(ctx, func(ev wire.Event) error {
		// Skip an event that reports only migration progress and leaves the status unchanged.
		if last == nil || !reflect.DeepEqual(ev.Status, *last) {
			last = &ev.Status
			status = c.round(alarm.Facts{Status: ev.Status}, opts, clear)
		}
		return getopt.Lost(c.stdout)
	})
	if ctx.Err() != nil || getopt.Lost(c.stdout) != nil {
		return status
	}
	return c.noAnswer(err)
}
