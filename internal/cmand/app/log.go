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
	// sinkSize is the number of lines that are queued while the log is blocked.
	sinkSize = 4096
	// sinkTries is the number of attempts to write a line, and sinkPause is the delay between them. The
	// retries keep a restart of journald from losing lines.
	sinkTries, sinkPause = 5, time.Second
	// flushTime is how long an exiting process waits for its last lines to be written.
	flushTime = time.Second
	// maxLine is the maximum length of a line that is sent to the journal, in bytes.
	maxLine = 64 << 10
)

// line is one entry of the log.
type line struct {
	level slog.Level
	text  string
	rhcs  *rhcsOrigin // nil unless the line is logged under the name of an RHCS daemon
}

// sink queues log lines without blocking the caller. Its own goroutine writes them, without a timeout. Lines
// that arrive while the queue is full are dropped, and a later line reports their number.
type sink struct {
	put       func(line) error              // writes a line, and may block forever; only sink.run calls it
	format    func(func(line)) slog.Handler // returns a handler that passes each record, as a line, to the callback
	isJournal bool

	mu    sync.Mutex
	queue []line
	lost  int // number of dropped lines that have not been reported yet
	ended bool

	more chan struct{} // wakes sink.run when `queue` or `ended` changes
	done chan struct{} // closed when the sink has been flushed and the queue is empty
}

// openLog returns the log of this process. It writes directly to the journal if standard error is connected
// to the journal, and to standard error otherwise.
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

// Write queues plain text at error level, such as the final error of a command.
func (s *sink) Write(text []byte) (int, error) {
	s.add(line{level: slog.LevelError, text: string(text)})
	return len(text), nil
}

// add queues a line, or drops it if the queue is full. It never blocks.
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

// run writes the queued lines until the sink has been flushed.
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

// offer writes a line, with retries. After a success, it also reports how many earlier lines were dropped.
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

// flush closes the sink and waits, up to the given time limit, for the queued lines to be written.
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

// emitter turns each Write into one line. slog.TextHandler calls Write once per record.
type emitter func(line)

func (e emitter) Write(text []byte) (int, error) {
	e(line{text: string(text)})
	return len(text), nil
}

// journalHandler turns each record into a line. The text omits the time and the level, because the journal
// stores them in separate fields.
type journalHandler struct {
	emit  func(line)
	attrs string
}

func (h *journalHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (h *journalHandler) Handle(_ context.Context, r slog.Record) error {
	h.emit(line{level: r.Level, text: recordText(r, h.attrs)})
	return nil
}

// recordText returns a record's message, followed by attrs and the record's own attributes.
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

// journalSocket is the socket on which journald receives messages.
const journalSocket = "/run/systemd/journal/socket"

// journald sends lines to the journal in its native protocol (systemd.io/JOURNAL_NATIVE_PROTOCOL). Unlike
// journal.Send, it uses a connected socket, because only then does the kernel signal when the socket is
// writable again.
type journald struct {
	path string
	conn net.Conn // nil while not connected
}

// send blocks until the journal has accepted the line. An error means that the journal is unavailable.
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

// entry encodes a line in journald's native protocol.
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
