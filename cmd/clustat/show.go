package main

import (
	"bytes"
	"cmp"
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
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// ask asks cmand, and waits no longer than c's patience.
func (c *command) ask() (cluster.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.patience)
	defer cancel()
	return wire.New("").Status(ctx)
}

// noAnswer says why there is no status (clustat, "Messages").
func (c *command) noAnswer(err error) int {
	if errors.Is(err, context.DeadlineExceeded) {
		fmt.Fprintln(c.stderr, "Timed out waiting for a response from Resource Group Manager")
	} else {
		fmt.Fprintf(c.stderr, "Could not connect to CMAN: %s\n", wire.SystemError(err))
	}
	return 1
}

// show prints st; then, when interval is not 0, what cmand says at the end of
// each. A signal still lets one more round be seen (clustat, "Interval mode").
// A cmand that is away for a while is a cluster without members.
func (c *command) show(st cluster.Status, opts options, interval time.Duration) int {
	term, err := openTerminal(c.stdout)
	if err != nil {
		fmt.Fprintln(c.stderr, err)
		return 1
	}
	opts.columns = term.columns
	if interval == 0 {
		return c.round(st, opts, "")
	}
	clear := term.clear
	if opts.json {
		clear = ""
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	for {
		status := c.round(st, opts, clear)
		if ctx.Err() != nil {
			return status
		}
		wait.Sleep(ctx, interval)
		name := st.Cluster.Name
		if st, err = c.ask(); err != nil {
			c.noAnswer(err)
			st = cluster.Status{Cluster: cluster.Info{Name: name}}
		}
	}
}

// round prints st at one go. A service that runs twice is warned of beside it,
// so that the table keeps its form for programs that read it.
func (c *command) round(st cluster.Status, opts options, clear string) int {
	var b bytes.Buffer
	b.WriteString(clear)
	status := render(&b, st, opts, c.now())
	alone := (opts.xml || opts.json) && oneFile(c.stdout, c.stderr) // a reader takes the document and nothing else
	if opts.xml && !opts.json && !alone {
		refusals(c.stderr, st, opts)
	}
	c.stdout.Write(b.Bytes())
	if !opts.watch && !alone {
		for _, alarm := range alarms(st, opts) {
			fmt.Fprintf(c.stderr, "Warning: %s\n", alarm)
		}
	}
	if hint := cmp.Or(fencingHint(st), incidentHint(st, opts)) + placementHint(st); hint != "" && !opts.xml && !opts.json {
		if term, err := openTerminal(c.stdout); err == nil && term.is {
			io.WriteString(c.stderr, hint)
		}
	}
	return status
}

// oneFile reports whether both lead to the same file or pipe, as with 2>&1, and
// not to a terminal.
func oneFile(stdout, stderr io.Writer) bool {
	out, ok := stdout.(*os.File)
	log, also := stderr.(*os.File)
	if !ok || !also {
		return false
	}
	a, err := out.Stat()
	b, other := log.Stat()
	return err == nil && other == nil && os.SameFile(a, b) && a.Mode()&os.ModeCharDevice == 0
}

// watch prints what cmand shows, and prints it again whenever it has changed,
// until a signal comes or cmand ends.
func (c *command) watch(ctx context.Context, opts options) int {
	term, err := openTerminal(c.stdout)
	if err != nil {
		fmt.Fprintln(c.stderr, err)
		return 1
	}
	opts.columns, opts.watch = term.columns, true
	clear := term.clear
	if opts.json {
		clear = ""
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	status := 0
	var last *cluster.Status
	err = wire.New("").Watch(ctx, func(ev wire.Event) error {
		if last == nil || !reflect.DeepEqual(ev.Status, *last) { // else a migration has come further
			last = &ev.Status
			status = c.round(ev.Status, opts, clear)
		}
		return nil
	})
	if ctx.Err() != nil {
		return status
	}
	return c.noAnswer(err)
}
