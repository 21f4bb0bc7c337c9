package daemon

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	// overridePause is the time between attempts to create the pipe, and between checks that it still
	// exists.
	overridePause = 5 * time.Second
	// lineTime is how long to wait for the rest of a line, because some writers omit the newline.
	lineTime = 200 * time.Millisecond
	// maxLine is the maximum length of a line in bytes. The rest is dropped.
	maxLine = 1024
	// ackTime is how long to wait for the cluster's reply to a confirmation.
	ackTime = 30 * time.Second
)

// override serves the named pipe at override_path, to which fence_ack_manual writes a node's name to confirm
// that the node is fenced. The pipe exists from the first failed fence attempt until no node awaits fencing.
func (f *fenceCommands) override(ctx context.Context, open func(path string) (Pipe, error), remove func(path string) error, watch func(context.Context, func(wire.Event) error) error) {
	path := ""
	f.query(ctx, func() { path = f.conf().FenceDaemon.OverridePath })
	if path != "" {
		if err := remove(path); err != nil { // a killed cmand may have left its pipe behind
			f.log.Error("override_path", "err", err)
		}
	}
	o := &overrider{open: open, log: f.log, ack: func(ctx context.Context, name string) error {
		ctx, cancel := context.WithTimeout(ctx, ackTime)
		defer cancel()
		return f.acknowledge(ctx, name, "override pipe", "")
	}}
	wanted := make(chan pipeFor)
	var wg sync.WaitGroup
	wg.Go(func() { o.run(ctx, wanted) })
	var last pipeFor
	watch(ctx, func(ev wire.Event) error {
		w := pipeFor{victims: victims(ev.Status)}
		if len(w.victims) > 0 {
			f.query(ctx, func() { w.path = f.conf().FenceDaemon.OverridePath })
		}
		if w.path == last.path && strings.Join(w.victims, "\n") == strings.Join(last.victims, "\n") {
			return nil
		}
		last = w
		select {
		case wanted <- w:
		case <-ctx.Done():
		}
		return nil
	})
	<-ctx.Done() // Watch returns when the loop stops, shortly before ctx is canceled
	wg.Wait()
}

// victims returns the names of the nodes whose fencing has failed or awaits a manual confirmation.
func victims(st cluster.Status) []string {
	var names []string
	for _, f := range st.Fencing {
		if f.Attempts == 0 && f.LastError == "" && len(f.Tried) == 0 {
			continue
		}
		for _, m := range st.Members {
			if m.ID == f.Node {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// pipeFor describes the wanted pipe, and the nodes that may be confirmed through it. An empty path means no
// pipe.
type pipeFor struct {
	path    string
	victims []string
}

// overrider maintains the pipe. It does all work that can block, so that the event loop does none.
type overrider struct {
	open func(path string) (Pipe, error)
	ack  func(ctx context.Context, name string) error
	log  *slog.Logger

	logged string // the error that was logged last
}

// run creates, reads and removes the pipe until ctx is canceled. It follows the latest value from `wanted`.
func (o *overrider) run(ctx context.Context, wanted <-chan pipeFor) {
	var now pipeFor
	var pipe Pipe
	var lines chan string
	var stop func()
	shut := func() {
		if pipe != nil {
			stop()
			pipe, lines = nil, nil
		}
	}
	defer shut()
	for {
		if pipe == nil && now.path != "" {
			var err error
			if pipe, err = o.open(now.path); err != nil {
				pipe = nil
				o.complain(err)
			} else {
				o.logged = ""
				o.log.Info("accepting a manual fence confirmation (fence_ack_manual) for a node that is verified to be off", "pipe", now.path, "nodes", strings.Join(now.victims, " "))
				lines, stop = o.read(ctx, pipe)
			}
		}
		var again <-chan time.Time
		if now.path != "" {
			again = time.After(overridePause)
		}
		select {
		case <-ctx.Done():
			return
		case w := <-wanted:
			if w.path != now.path {
				shut()
			}
			now = w
		case line, ok := <-lines:
			if !ok { // reading the pipe has failed
				shut()
				wait.Sleep(ctx, overridePause)
				continue
			}
			o.take(ctx, line, now.victims)
		case <-again:
			if pipe != nil && !pipe.There() {
				shut()
			}
		}
	}
}

// complain logs an error unless it repeats the previous one.
func (o *overrider) complain(err error) {
	if o.logged != err.Error() {
		o.logged = err.Error()
		o.log.Error("cannot create the pipe for fence_ack_manual; retrying", "err", err)
	}
}

// take confirms the fencing of the node that a line names, if it is one of the victims.
func (o *overrider) take(ctx context.Context, line string, victims []string) {
	if i := strings.IndexFunc(line, func(r rune) bool { return r < ' ' || r == 0x7f }); i >= 0 {
		line = line[:i]
	}
	for _, name := range victims {
		if strings.EqualFold(name, line) {
			if err := o.ack(ctx, name); err != nil {
				o.log.Error("manual fence confirmation was rejected", "node", name, "err", err)
			}
			return
		}
	}
	if line != "" {
		o.log.Warn("ignoring a manual fence confirmation: the node is not awaiting fencing", "node", line)
	}
}

// read sends the lines of a pipe to a channel. The returned function stops the reading and closes the pipe.
func (o *overrider) read(ctx context.Context, pipe Pipe) (lines chan string, stop func()) {
	lines = make(chan string)
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		defer close(lines)
		var line []byte
		begun := false
		emit := func() {
			if begun {
				select {
				case lines <- string(line):
				case <-ctx.Done():
				}
			}
			line, begun = line[:0], false
		}
		buf := make([]byte, 4096)
		for ctx.Err() == nil {
			var limit time.Time
			if begun {
				limit = time.Now().Add(lineTime)
			}
			pipe.SetReadDeadline(limit)
			n, err := pipe.Read(buf)
			for _, b := range buf[:n] {
				if b == '\n' {
					emit()
					continue
				}
				if begun = true; len(line) < maxLine {
					line = append(line, b)
				}
			}
			switch {
			case errors.Is(err, os.ErrDeadlineExceeded):
				emit()
			case err != nil:
				return
			}
		}
	})
	return lines, func() {
		cancel()
		if err := pipe.Close(); err != nil {
			o.complain(err)
		}
		wg.Wait()
	}
}
