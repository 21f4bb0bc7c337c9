package app

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/sys/getopt"
)

// progress shows the running steps of cmand doctor on one terminal line, which it redraws every second.
// A nil progress shows nothing.
type progress struct {
	out   io.Writer
	began time.Time

	mu      sync.Mutex
	running []string
	timer   *time.Timer
}

// progressOn returns nil unless w is a terminal that can erase a line.
func progressOn(w io.Writer) *progress {
	if !getopt.IsTerminal(w) || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return &progress{out: w, began: time.Now()}
}

// step shows the named step until the returned function is called. The line is erased after the last step.
func (p *progress) step(name string) (done func()) {
	if p == nil {
		return func() {}
	}
	p.update(func(running []string) []string { return append(running, name) })
	return func() {
		p.update(func(running []string) []string {
			return slices.DeleteFunc(running, func(s string) bool { return s == name })
		})
	}
}

func (p *progress) update(change func(running []string) []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer != nil {
		p.timer.Stop()
	}
	wasShown := len(p.running) > 0
	if p.running = change(p.running); len(p.running) > 0 {
		fmt.Fprintf(p.out, "\r\x1b[KChecking %s (%d s)", strings.Join(p.running, " and "), time.Since(p.began)/time.Second)
		p.timer = time.AfterFunc(time.Second, func() { p.update(slices.Clone) })
	} else if wasShown {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
