package app

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/journal"

	"fangnetz/internal/sys/wait"
)

const (
	// sinkSize is how many lines wait for a log that does not take them.
	sinkSize = 4096
	// sinkTries is how often a line is offered that the log refuses, and
	// sinkPause the pause in between: a restart of journald
	// loses no lines.
	sinkTries, sinkPause = 5, time.Second
	// flushTime is how long the end of a process waits for its last lines.
	flushTime = time.Second
	// maxLine is how much of one line the journal is sent, in bytes.
	maxLine = 64 << 10
)

// line is one entry of the log.
type line struct {
	level slog.Level
	text  string
	rhcs  *rhcsOrigin // nil: a line of cmand itself
}

// sink takes the lines of the log without blocking the caller: a goroutine of
// its own hands them on, for as long as that takes. What comes while the queue
// is full is dropped, and counted in a line that follows.
type sink struct {
	put       func(line) error              // the goroutine's; may take for ever
	format    func(func(line)) slog.Handler // makes lines of records, and calls that for each
	isJournal bool

	mu    sync.Mutex
	queue []line
	lost  int // lines since that was said last
	ended bool

	more chan struct{} // something has changed
	done chan struct{} // closed when it has ended, and all is written
}

// openLog returns the log of a process: its standard error, or the journal
// where standard error leads there.
func openLog(stderr io.Writer) *sink {
	if ok, err := journal.StderrIsJournalStream(); ok && err == nil && stderr == os.Stderr {
		s := newSink((&journald{path: journalSocket}).send, func(emit func(line)) slog.Handler { return &journalHandler{emit: emit} })
		s.isJournal = true
		return s
	}
	return newSink(func(l line) error {
		_, err := io.WriteString(stderr, l.text)
		return err
	}, func(emit func(line)) slog.Handler { return slog.NewTextHandler(emitter(emit), nil) })
}

func newSink(put func(line) error, format func(func(line)) slog.Handler) *sink {
	s := &sink{put: put, format: format, more: make(chan struct{}, 1), done: make(chan struct{})}
	go s.run()
	return s
}

// logger returns a logger whose lines go to the sink.
func (s *sink) logger() *slog.Logger { return slog.New(s.format(s.add)) }

// Write takes text that is no record, such as the last error of a command.
func (s *sink) Write(text []byte) (int, error) {
	s.add(line{level: slog.LevelError, text: string(text)})
	return len(text), nil
}

// add takes a line. It does not wait.
func (s *sink) add(l line) {
	s.mu.Lock()
	if len(s.queue) < sinkSize {
		s.queue = append(s.queue, l)
	} else {
		s.lost++
	}
	s.mu.Unlock()
	wait.Wake(s.more)
}

// run hands lines on.
func (s *sink) run() {
	defer close(s.done)
	for {
		s.mu.Lock()
		waiting, ended := len(s.queue) > 0, s.ended
		var next line
		if waiting {
			next, s.queue = s.queue[0], s.queue[1:]
		}
		s.mu.Unlock()
		switch {
		case waiting:
			s.offer(next)
		case ended:
			return
		default:
			<-s.more
		}
	}
}

// offer hands a line on, if need be in several attempts, and says how many
// were dropped before.
func (s *sink) offer(l line) {
	for tries := 1; s.put(l) != nil; tries++ {
		s.mu.Lock()
		if tries >= sinkTries || s.ended {
			s.lost++
			s.mu.Unlock()
			return
		}
		s.mu.Unlock()
		time.Sleep(sinkPause)
	}
	s.mu.Lock()
	lost := s.lost
	s.mu.Unlock()
	if lost == 0 {
		return
	}
	var said line
	text := fmt.Sprintf("%d log lines were dropped because the log was blocked", lost)
	s.format(func(l line) { said = l }).Handle(context.Background(), slog.NewRecord(time.Now(), slog.LevelWarn, text, 0))
	if s.put(said) == nil {
		s.mu.Lock()
		s.lost -= lost
		s.mu.Unlock()
	}
}

// flush ends the sink. It waits until all lines are written, but not for
// longer than that.
func (s *sink) flush(limit time.Duration) {
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	wait.Wake(s.more)
	select {
	case <-s.done:
	case <-time.After(limit):
	}
}

// emitter makes a line of each Write, as slog.TextHandler calls it.
type emitter func(line)

func (e emitter) Write(text []byte) (int, error) {
	e(line{text: string(text)})
	return len(text), nil
}

// journalHandler makes a line of each record. The journal has the time, and
// the level has its own field.
type journalHandler struct {
	emit  func(line)
	attrs string
}

func (h *journalHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (h *journalHandler) Handle(_ context.Context, r slog.Record) error {
	h.emit(line{level: r.Level, text: recordText(r, h.attrs)})
	return nil
}

// recordText is a record's message, followed by attrs and its own attributes.
func recordText(r slog.Record, attrs string) string {
	return r.Message + attrs + attrText(slices.Collect(r.Attrs))
}

func attrText(attrs []slog.Attr) (text string) {
	for _, a := range attrs {
		text += " " + a.String()
	}
	return text
}

func (h *journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &journalHandler{h.emit, h.attrs + attrText(attrs)}
}

func (h *journalHandler) WithGroup(string) slog.Handler { return h }

// journalSocket is where journald reads.
const journalSocket = "/run/systemd/journal/socket"

// journald sends lines to the journal in its native protocol
// (systemd.io/JOURNAL_NATIVE_PROTOCOL). Its socket is connected, which
// journal.Send's is not: only then does the kernel say when there is room again.
type journald struct {
	path string
	conn net.Conn // nil: none yet
}

// send waits until the journal has taken the line. An error says that there is
// no journal to take it.
func (j *journald) send(l line) error {
	if j.conn == nil {
		conn, err := net.Dial("unixgram", j.path)
		if err != nil {
			return err
		}
		j.conn = conn
	}
	if _, err := j.conn.Write(entry(l)); err != nil { // journald may have been restarted
		j.conn.Close()
		j.conn = nil
		return err
	}
	return nil
}

// entry is a line as journald reads it.
func entry(l line) []byte {
	priority := journal.PriInfo
	switch {
	case l.level >= slog.LevelError:
		priority = journal.PriErr
	case l.level >= slog.LevelWarn:
		priority = journal.PriWarning
	}
	text, identifier := shorten(strings.TrimRight(l.text, "\n")), "cmand"
	var b bytes.Buffer
	if l.rhcs != nil {
		priority, identifier = journal.Priority(l.rhcs.priority), l.rhcs.daemon
		fmt.Fprintf(&b, "SYSLOG_FACILITY=%d\n", l.rhcs.settings.Facility)
	}
	fmt.Fprintf(&b, "PRIORITY=%d\nSYSLOG_IDENTIFIER=%s\nMESSAGE\n", priority, identifier)
	b.Write(binary.LittleEndian.AppendUint64(nil, uint64(len(text))))
	b.WriteString(text + "\n")
	return b.Bytes()
}

// shorten limits a text to maxLine.
func shorten(text string) string {
	if len(text) <= maxLine {
		return text
	}
	return strings.ToValidUTF8(text[:maxLine], "") + "..."
}
