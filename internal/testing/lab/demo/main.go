// Command demo sets up a cluster on two hosts of the lab: it prints each
// command as an administrator types it, what it really answered, and how long
// things took. `make demo` runs it, as root.
//
// The story goes to standard output, a failure to standard error as `demo: ...`
// with exit status 1. Nothing is left behind but, after a failure, the hosts'
// logs.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"fangnetz/internal/testing/lab"
)

func main() {
	keep := flag.Bool("keep", false, "finish with luci and a shell on host1; the hosts are removed when the shell exits")
	bin := flag.String("bin", "bin", "`directory` of the built commands")
	flag.Parse()
	var luci net.Listener
	if *keep {
		var err error
		if luci, err = lab.ListenOutside(luciPort); err != nil {
			fmt.Fprintln(os.Stderr, "demo:", err)
			os.Exit(1)
		}
	}
	lab.Main(func(ctx context.Context) error { return play(ctx, os.Stdout, *bin, luci) })
}

// play makes the hosts, tells the story and takes the hosts apart again. With a listener for luci, it keeps them until
// the user has left a shell.
func play(ctx context.Context, out io.Writer, bin string, luci net.Listener) (err error) {
	var programs []string
	for _, p := range []string{"clustat", "clusvcadm", "ccs", "ccs_tool", "cman_tool", "fence_tool", "fence_ack_manual", "rg_test", "cmand", "luci"} {
		programs = append(programs, filepath.Join(bin, p))
	}
	l, err := lab.New(ctx, 2, programs...)
	if err != nil {
		return err
	}
	defer func() { err = l.End(err) }()
	s := &story{terminal: terminal{ctx: ctx, out: out}, lab: l, host1: l.Host("host1"), host2: l.Host("host2")}
	s.run()
	if luci != nil && ctx.Err() == nil {
		defer luci.Close()
		if s.offerLuci(luci); s.err != nil {
			fmt.Fprintf(out, "\nThe demo has failed: %v\n", s.err)
		}
		fmt.Fprintf(out, "\nThis is a shell on host1. Use `ssh host2` to reach the other host. Exit to remove both.\n")
		return errors.Join(s.err, s.host1.Shell(ctx))
	}
	return s.err
}

// terminal prints commands and their answers. The first failure sticks, and
// all later calls do nothing.
type terminal struct {
	ctx context.Context
	out io.Writer
	err error
}

func (t *terminal) narrate(format string, args ...any) {
	if t.err == nil {
		fmt.Fprintf(t.out, "\n== "+format+"\n", args...)
	}
}

// took prints a time or a rate that was measured.
func (t *terminal) took(format string, args ...any) {
	if t.err == nil {
		fmt.Fprintf(t.out, "   -- "+format+"\n", args...)
	}
}

// do runs a command that must succeed and returns what it printed, and how long
// it took.
func (t *terminal) do(h *lab.Host, argv ...string) (string, time.Duration) {
	return t.doAs(h, strings.Join(argv, " "), argv...)
}

// clustat runs that command from an interactive shell on a terminal, where it also shows the alarms.
func (t *terminal) clustat(h *lab.Host) {
	t.doAs(h, "clustat", "script", "--quiet", "--return", "--command", "sh -ic 'clustat; exit $?'", "/dev/null")
}

// doAs is do with the command line that is shown.
func (t *terminal) doAs(h *lab.Host, shown string, argv ...string) (string, time.Duration) {
	if t.err != nil {
		return "", 0
	}
	fmt.Fprintf(t.out, "%s# %s\n", h.Name, shown)
	ctx, cancel := context.WithTimeout(t.ctx, 2*time.Minute)
	defer cancel()
	began := time.Now()
	out, err := h.Run(ctx, argv...)
	took := time.Since(began)
	fmt.Fprint(t.out, strings.ReplaceAll(out.Stdout, "\r\n", "\n"), out.Stderr)
	if err == nil {
		err = out.Err()
	}
	if err != nil {
		t.err = fmt.Errorf("%s# %w", h.Name, err)
	}
	return out.Stdout, took
}

// await waits until holds, looking silently, and returns how long it took.
func (t *terminal) await(what string, limit time.Duration, holds func() bool) time.Duration {
	if t.err != nil {
		return 0
	}
	began := time.Now()
	for !holds() {
		select {
		case <-t.ctx.Done():
			t.err = t.ctx.Err()
			return 0
		case <-time.After(50 * time.Millisecond):
		}
		if time.Since(began) > limit {
			t.err = fmt.Errorf("timed out after %s waiting until %s", limit, what)
			return 0
		}
	}
	return time.Since(began)
}

// prints reports whether a command succeeds and prints all of words; it is not
// shown.
func (t *terminal) prints(h *lab.Host, command []string, words ...string) bool {
	ctx, cancel := context.WithTimeout(t.ctx, 20*time.Second)
	defer cancel()
	out, err := h.Run(ctx, command...)
	if err != nil || out.Exit != 0 {
		return false
	}
	for _, w := range words {
		if !strings.Contains(out.Stdout, w) {
			return false
		}
	}
	return true
}
