package main

import (
	"context"
	"fmt"
	"os"
	"sync"

	"golang.org/x/term"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
)

// follow shows the progress of the service's migration on an extra line. `text` is the unfinished line that
// the caller has printed above the extra line. The returned function stops the display and erases the extra
// line. follow does nothing if stdout is not a terminal or RHCS_COMPAT selects an older RHCS release.
func (c *command) follow(ctx context.Context, text, service string) (end func()) {
	f, columns, ok := c.terminal()
	if !ok || c.compat.release != cluster.Release318 {
		return func() {}
	}
	shown := false
	stop := c.watch(ctx, func(ev wire.Event) {
		for _, m := range ev.Migrations {
			if m.Service != service {
				continue
			}
			if !shown {
				fmt.Fprintln(f)
				shown = true
			}
			fmt.Fprintf(f, "\r\x1b[K%.*s", columns-1, describe(m.Progress))
		}
	}) // if the event stream fails, only the progress display is lost
	return func() {
		stop()
		if shown {
			// Erase the extra line and move the cursor back to the end of the caller's line.
			fmt.Fprintf(f, "\r\x1b[K\x1b[A\x1b[%dG", len(text)%columns+1)
		}
	}
}

// watch passes each event to a callback in a background goroutine, until the returned function is called.
func (c *command) watch(ctx context.Context, show func(wire.Event)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { c.client.Watch(ctx, func(ev wire.Event) error { show(ev); return nil }) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// terminal returns stdout and its width. ok reports whether it is a terminal that is wide enough to show
// progress.
func (c *command) terminal() (f *os.File, columns int, ok bool) {
	f, ok = getopt.Unwrap(c.stdout).(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil, 0, false
	}
	columns, _, err := term.GetSize(int(f.Fd()))
	if columns == 0 {
		// A serial console reports no size.
		columns = 80
	}
	return f, columns, err == nil && columns >= 20
}

// describe formats a migration's percentage, transfer rate and remaining time. The rate at which the guest
// dirties its memory is known only from the second copy pass on.
func describe(p cluster.Progress) string {
	const mib = 1 << 20
	text := fmt.Sprintf("%3.0f %%, %.0f MiB/s", p.Percent(), p.Rate/mib)
	if p.Pass > 1 {
		text += fmt.Sprintf(", dirty %.0f MiB/s", p.DirtyRate/mib)
	}
	if left, known := p.TimeLeft(); known {
		text += fmt.Sprintf(", %v left", left)
	} else if p.Remaining > 0 {
		text += fmt.Sprintf(", %.0f MiB left", float64(p.Remaining)/mib)
	}
	if p.Throttle > 0 {
		text += fmt.Sprintf(", throttled %d %%", p.Throttle)
	}
	return text
}
