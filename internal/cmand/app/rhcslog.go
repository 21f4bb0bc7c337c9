package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/conf"
)

// syslogSocket is the socket on which the syslog daemon receives messages.
const syslogSocket = "/dev/log"

// rhcsLog copies cmand's log to syslog and to the log files of the RHCS daemons, as <logging>
// directs. Each destination has its own queue, so a hung one delays nothing else.
type rhcsLog struct {
	main, files, syslog *sink
	dir                 string
	conf                atomic.Pointer[conf.Config] // nil until cluster.conf has been read
	failing             map[string]bool             // log files whose last write failed; used only by the goroutine of the files sink
}

// rhcsOrigin holds what is needed to write a log line in the name of an RHCS daemon (rgmanager or fenced),
// including that daemon's <logging> settings.
type rhcsOrigin struct {
	daemon   string
	at       time.Time
	priority conf.Priority
	settings conf.Log
}

func openRHCSLog(main *sink, dir, socket string) *rhcsLog {
	l := &rhcsLog{main: main, dir: dir, failing: map[string]bool{}}
	dropNotice := func(emit func(line)) slog.Handler {
		return &journalHandler{emit: func(notice line) { emit(l.translate(notice.text, conf.LogWarning, time.Now())) }}
	}
	l.files = newSink(l.appendToFile, dropNotice)
	l.syslog = newSink(func(m line) error { return sendSyslog(socket, m) }, dropNotice)
	return l
}

// logger returns a logger that writes to the main log and to l.
func (l *rhcsLog) logger() *slog.Logger {
	return slog.New(rhcsHandler{Handler: l.main.logger().Handler(), log: l})
}

func (l *rhcsLog) flush(limit time.Duration) {
	var wg sync.WaitGroup
	wg.Go(func() { l.files.flush(limit) })
	l.syslog.flush(limit)
	wg.Wait()
}

var (
	fencedMessage = regexp.MustCompile(`^(not |un)?fenc(e|ing|e_node) `)
	agentFailure  = regexp.MustCompile(`\b(start|stop|status) on ([\w.-]+):(.+?) returned `)
	startFailure  = regexp.MustCompile(`^#68: Failed to start .+?;`)
)

// translate attributes a log message to fenced if it is about fencing, and otherwise to rgmanager. It rewrites
// resource agent failures in the RHCS wording.
func (l *rhcsLog) translate(text string, priority conf.Priority, at time.Time) line {
	name := "rgmanager"
	if fencedMessage.MatchString(text) {
		name = "fenced"
	}
	text = agentFailure.ReplaceAllString(text, `$1 on $2 "$3" returned `)
	text = startFailure.ReplaceAllString(text, "$0 return value: 1;")
	text = strings.Join(strings.FieldsFunc(shorten(text), unicode.IsControl), " ")
	return line{text: text, rhcs: &rhcsOrigin{name, at, priority, l.conf.Load().Log(name)}}
}

// appendToFile opens the file for each line, which works with every method of log rotation. A failure is
// logged once and not retried, because the main log has the line.
func (l *rhcsLog) appendToFile(m line) error {
	path := cmp.Or(m.rhcs.settings.File, filepath.Join(l.dir, m.rhcs.daemon+".log"))
	_ = os.MkdirAll(filepath.Dir(path), 0o755) // OpenFile reports a failure
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o640)
	if err == nil {
		_, err = fmt.Fprintf(f, "%s %s %s\n", m.rhcs.at.Format("Jan 02 15:04:05"), m.rhcs.daemon, m.text)
		err = errors.Join(err, f.Close())
	}
	if err != nil && !l.failing[path] {
		l.main.logger().Warn("cannot write a log file", "err", err)
	}
	l.failing[path] = err != nil
	return nil
}

func sendSyslog(socket string, m line) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return nil // the host runs no syslog daemon
	}
	defer conn.Close()
	o := m.rhcs
	_, err = fmt.Fprintf(conn, "<%d>%s %s[%d]: %s", o.settings.Facility<<3|int(o.priority), o.at.Format(time.Stamp), o.daemon, os.Getpid(), m.text)
	return err
}

// rhcsHandler passes records to an rhcsLog and to the handler of the main log.
type rhcsHandler struct {
	slog.Handler
	log   *rhcsLog
	attrs string
}

func (h rhcsHandler) Handle(ctx context.Context, r slog.Record) error {
	l, priority := h.log, daemon.LogPriority(ctx, r)
	c := l.conf.Load()
	if c == nil || priority == conf.LogDebug && len(c.Logs) == 0 {
		return h.Handler.Handle(ctx, r)
	}
	m := l.translate(recordText(r, h.attrs), priority, r.Time)
	set := m.rhcs.settings
	if set.ToFile && (set.Debug || priority <= set.FilePriority) {
		l.files.add(m)
	}
	if set.ToSyslog && priority <= set.SyslogPriority {
		if l.main.isJournal { // syslog reads the journal, so a second entry would be a duplicate
			l.main.add(m)
			return nil
		}
		l.syslog.add(m)
	}
	return h.Handler.Handle(ctx, r)
}

func (h rhcsHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return rhcsHandler{h.Handler.WithAttrs(attrs), h.log, h.attrs + attrText(attrs)}
}

func (h rhcsHandler) WithGroup(string) slog.Handler { return h }
