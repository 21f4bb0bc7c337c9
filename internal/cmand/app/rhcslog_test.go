package app

import (
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// logSample writes a few records with the given <logging> element into the working directory.
func logSample(t *testing.T, main *sink, logging string) {
	doc, err := conf.Parse("c", []byte("<cluster>"+logging+"</cluster>"))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	logs := openRHCSLog(main, ".", "syslog")
	logs.conf.Store(c)
	log := logs.logger()
	log.Info("event", "what", "tick")
	log.Info("fencing node n2")
	log.Warn("#68: Failed to start service:a; start on ip:fd00::1 returned 1 (generic error): two\nlines")
	logs.flush(time.Minute)
	main.flush(time.Minute)
}

const failedStart = `#68: Failed to start service:a; return value: 1; start on ip "fd00::1" returned 1 (generic error): two lines`

func TestLogFiles(t *testing.T) {
	const failure, fencing = "rgmanager " + failedStart + "\n", "fenced fencing node n2\n"
	stamp := regexp.MustCompile(`(?m)^\w{3} \d\d \d\d:\d\d:\d\d `)
	for logging, want := range map[string]string{
		``:                                      failure + "|" + fencing,
		`<logging logfile_priority="warning"/>`: failure + "|",
		`<logging logfile="/dev/full"/>`:        "|",
		`<logging debug="on"><logging_daemon name="fenced" to_logfile="no"/></logging>`: "rgmanager event what=tick\n" + failure + "|",
	} {
		t.Chdir(t.TempDir())
		var main strings.Builder
		logSample(t, openLog(&main), logging)
		rgmanager, _ := os.ReadFile("rgmanager.log")
		fenced, _ := os.ReadFile("fenced.log")
		if got := stamp.ReplaceAllString(string(rgmanager), "") + "|" + stamp.ReplaceAllString(string(fenced), ""); got != want {
			t.Errorf("%s wrote %q; want %q", logging, got, want)
		}
		if failures := strings.Count(logging, "/dev/full"); strings.Count(main.String(), "\n") != 3+failures {
			t.Errorf("%s: the main log is\n%s", logging, &main)
		}
	}
}

func TestSyslog(t *testing.T) {
	const logging = `<logging syslog_facility="daemon" syslog_priority="notice"/>`
	t.Chdir(t.TempDir())
	server, err := net.ListenPacket("unixgram", "syslog")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	logSample(t, openLog(io.Discard), logging)
	packet := make([]byte, 1024)
	server.SetDeadline(time.Now().Add(time.Minute))
	n, _, err := server.ReadFrom(packet)
	if !regexp.MustCompile(`^<28>.{15} rgmanager\[\d+\]: ` + regexp.QuoteMeta(failedStart) + `$`).Match(packet[:n]) {
		t.Errorf("syslog received %q, %v", packet[:n], err)
	}

	var entries []string
	journal := newSink(func(l line) error { entries = append(entries, string(entry(l))); return nil },
		func(emit func(line)) slog.Handler { return &journalHandler{emit: emit} })
	journal.isJournal = true
	logSample(t, journal, logging)
	if len(entries) != 3 || !strings.Contains(entries[1], "=cmand\n") || !strings.HasPrefix(entries[2], "SYSLOG_FACILITY=3\nPRIORITY=4\nSYSLOG_IDENTIFIER=rgmanager\n") {
		t.Errorf("the journal received %q", entries)
	}
}
