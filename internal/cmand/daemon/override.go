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
	// overridePause is between two attempts to make the pipe, and between two
	// looks whether it is still there.
	overridePause = 5 * time.Second
	// lineTime is how long the rest of a line may take: not everybody ends one.
	lineTime = 200 * time.Millisecond
	// maxLine bounds a line, in bytes. The rest of it is dropped.
	maxLine = 1024
	// ackTime bounds the cluster's answer to a line.
	ackTime = 30 * time.Second
)

// override serves the pipe of fence_ack_manual as long as a node may have
// to be released: from the first attempt that failed until none waits.
func (f *fenceCommands) override(ctx context.Context, open func(path string) (Pipe, error), watch func(context.Context, func(wire.Event) error) error) {
	path := ""
	f.query(ctx, func() { path = f.conf().FenceDaemon.OverridePath })
	if path != "" {
		if err := RemovePipe(path); err != nil { // left by one that was killed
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
	<-ctx.Done() // Watch ends with the loop, shortly before
	wg.Wait()
}

// victims names the nodes whose fencing has failed, or waits for a person.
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

// pipeFor is where the pipe is to be, and for which nodes; without a path there is
// none.
type pipeFor struct {
	path    string
	victims []string
}

// overrider keeps the pipe. All that may take time is done here, and nothing of
// it by the loop.
type overrider struct {
	open func(path string) (Pipe, error)
	ack  func(ctx context.Context, name string) error
	log  *slog.Logger

	said string // the latest error
}

// run keeps the pipe that was asked for last, until ctx ends.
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
				o.said = ""
				o.log.Info("waiting for manual fence confirmation (fence_ack_manual)", "pipe", now.path, "nodes", strings.Join(now.victims, " "))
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
			if !ok { // it cannot be read any more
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

// complain logs an error once.
func (o *overrider) complain(err error) {
	if o.said != err.Error() {
		o.said = err.Error()
		o.log.Error("cannot create the pipe for fence_ack_manual; retrying", "err", err)
	}
}

// take takes one line at its word.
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

// read hands out the lines of a pipe, until stop is called, which closes it.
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
