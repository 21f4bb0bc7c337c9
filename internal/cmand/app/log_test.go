package app

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A reader that stands still costs lines, and blocks no caller. When
// it reads again it learns how many.
func TestLogIsNotWaitedFor(t *testing.T) {
	const more = 100
	in, out := io.Pipe()
	s := openLog(out)
	log := s.logger()
	for i := range sinkSize + more + 1 { // the one that is being written
		log.Info("line", "n", i)
	}
	s.flush(time.Millisecond) // a log that takes nothing does not keep a process from ending
	got := make(chan string)
	go func() {
		text, _ := io.ReadAll(in)
		got <- string(text)
	}()
	<-s.done
	out.Close()
	text := <-got
	lines := strings.Count(text, "msg=line")
	if output := fmt.Sprintf(`level=WARN msg="%d log lines were dropped because the log was blocked"`, sinkSize+more+1-lines); !strings.Contains(text, output) || lines < sinkSize {
		t.Errorf("%d lines were written, and no %s", lines, output)
	}
	if first, _, _ := strings.Cut(text, "\n"); !strings.HasSuffix(first, "n=0") {
		t.Errorf("the first line is %s", first)
	}
}

// A log that refuses lines for a while gets them later, in order; one that
// refuses for good is not tried for ever.
func TestLogThatRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Int32
		var got []string
		s := newSink(func(l line) error {
			if fails.Add(-1) >= 0 {
				return errors.New("refused")
			}
			got = append(got, l.text)
			return nil
		}, func(emit func(line)) slog.Handler { return &journalHandler{emit: emit} })
		fails.Store(3)
		s.logger().Info("a")
		s.logger().Warn("b", "k", 1)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		fails.Store(sinkTries + 1)
		s.logger().Info("c")
		s.logger().Info("d")
		time.Sleep(time.Minute)
		synctest.Wait()
		if want := "a; b k=1; d; 1 log lines were dropped because the log was blocked"; strings.Join(got, "; ") != want {
			t.Errorf("written: %q, want %s", got, want)
		}
		fails.Store(1 << 30)
		s.logger().Info("e")
		s.flush(time.Hour)
		<-s.done
	})
}

// The journal's socket is full for a while, then read again, then replaced.
func TestJournalThatStandsStill(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	listen := func() *net.UnixConn {
		os.Remove(path)
		c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	read := func(c *net.UnixConn, want string) {
		t.Helper()
		buf := make([]byte, 2*maxLine)
		for {
			c.SetReadDeadline(time.Now().Add(20 * time.Second))
			n, err := c.Read(buf)
			if err != nil {
				t.Fatalf("no %q: %v", want, err)
			}
			if strings.Contains(string(buf[:n]), want) {
				return
			}
		}
	}
	c := listen()
	s := newSink((&journald{path: path}).send, func(emit func(line)) slog.Handler { return &journalHandler{emit: emit} })
	for i := range 2000 { // more than fit into any socket
		s.logger().Info("line", "n", i)
	}
	s.logger().Error("two\nlines", "huge", strings.Repeat("x", 2*maxLine))
	read(c, "line n=0\n")
	read(c, "line n=1999\n")
	read(c, "PRIORITY=3\nSYSLOG_IDENTIFIER=cmand\nMESSAGE\n")
	c.Close()
	c = listen()
	defer c.Close()
	s.logger().Warn("to the new one")
	read(c, "to the new one\n")
	s.flush(flushTime)
}

// Cmand with a standard error that is closed, and one that is hung up: both are
// no reason to end.
func TestBrokenPipeAndHangup(t *testing.T) {
	if os.Getenv("CMAND_TEST_SIGNALS") != "" {
		ignoreSignals()
		s := openLog(os.Stderr)
		for range 3 {
			s.logger().Info("to nobody")
			syscall.Kill(os.Getpid(), syscall.SIGHUP)
			time.Sleep(50 * time.Millisecond)
		}
		sh := exec.Command("sh", "-c", "kill -PIPE $$; echo survived") // a child has SIGPIPE as every program
		out, _ := sh.Output()
		fmt.Printf("alive %s\n", out)
		os.Exit(0)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	cmd := exec.Command("/proc/self/exe", "-test.run=^TestBrokenPipeAndHangup$")
	cmd.Env = append(os.Environ(), "CMAND_TEST_SIGNALS=1")
	cmd.Stderr = w
	out, err := cmd.Output()
	if err != nil || string(out) != "alive \n" {
		t.Errorf("cmand said %q and ended with %v", out, err)
	}
}
