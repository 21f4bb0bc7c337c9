package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// lockedBuffer is a log that a test reads while it is written.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// overriding runs an overrider with real pipes.
type overriding struct {
	wanted chan pipeFor
	acked  chan string
	log    *lockedBuffer
	stop   func()
}

func override(t *testing.T, ack func(ctx context.Context, name string) error) overriding {
	o := overriding{wanted: make(chan pipeFor), acked: make(chan string, 100), log: &lockedBuffer{}}
	ctx, cancel := context.WithCancel(t.Context())
	r := &overrider{open: OpenPipe, log: slog.New(slog.NewTextHandler(o.log, nil)), ack: func(ctx context.Context, name string) error {
		o.acked <- name
		if ack != nil {
			return ack(ctx, name)
		}
		return nil
	}}
	ended := make(chan struct{})
	go func() { defer close(ended); r.run(ctx, o.wanted) }()
	o.stop = func() { cancel(); <-ended }
	t.Cleanup(o.stop)
	return o
}

// eventually waits for something that is about to be.
func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); !f(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not after 10 s", what)
		}
	}
}

func mode(path string) string {
	info, err := os.Lstat(path)
	if err != nil {
		return "none"
	}
	return info.Mode().String()
}

// writePipe writes to the pipe as a shell's echo does, and must not be held up.
func writePipe(t *testing.T, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.SetWriteDeadline(time.Now().Add(5 * time.Second))
	if _, err := f.WriteString(text); err != nil {
		t.Fatal(err)
	}
}

// (docs/dev/rhcs/fencing-quorum.md, "fenced: details not in cman.md")
func TestOverridePipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a", "b", "fenced_override")
	o := override(t, nil)
	victims := []string{"node2.example.com", "node3"}
	o.wanted <- pipeFor{path, victims}
	eventually(t, "the pipe", func() bool { return mode(path) == "prw-------" })
	if got := mode(filepath.Dir(path)); got != "drwxr-xr-x" {
		t.Errorf("its folder is %s", got)
	}
	for _, c := range []struct{ output, want string }{
		{"node2.example.com\n", "node2.example.com"},
		{"NODE3\n", "node3"},
		{"node3", "node3"}, // the line does not end
		{"node3\r\n", "node3"},
		{"node3\tor so\n", "node3"},
		{"\x00\n\nnode1\nnode\nnode33\n node3\n" + strings.Repeat("node3", 20000) + "\nnode3\n", "node3"},
		{"node3\nnode2.example.com\n", "node3 node2.example.com"},
	} {
		writePipe(t, path, c.output)
		for _, want := range strings.Fields(c.want) {
			select {
			case got := <-o.acked:
				if got != want {
					t.Errorf("%.20q acknowledges %s; want %s", c.output, got, want)
				}
			case <-time.After(time.Minute):
				t.Errorf("%.20q acknowledges nobody; want %s", c.output, want)
			}
		}
	}
	if len(o.acked) > 0 {
		t.Errorf("%s was acknowledged, too", <-o.acked)
	}
	if !strings.Contains(o.log.String(), "is not awaiting fencing") {
		t.Errorf("other names are not told:\n%s", o.log)
	}
	o.wanted <- pipeFor{}
	eventually(t, "its end", func() bool { return mode(path) == "none" })
	o.wanted <- pipeFor{path, victims}
	eventually(t, "the pipe again", func() bool { return mode(path) == "prw-------" })
	o.stop()
	if got := mode(path); got != "none" {
		t.Errorf("at the end there is %s", got)
	}
}

func TestOverridePathInTheWay(t *testing.T) {
	dir := t.TempDir()
	stale, file, below := filepath.Join(dir, "stale"), filepath.Join(dir, "file"), filepath.Join(dir, "file", "pipe")
	link := filepath.Join(dir, "link")
	if err := errors.Join(syscall.Mkfifo(stale, 0o666), os.WriteFile(file, []byte("text"), 0o644), os.Symlink(stale, link)); err != nil {
		t.Fatal(err)
	}
	p, err := OpenPipe(stale)
	if err != nil || mode(stale) != "prw-------" {
		t.Fatalf("a stale pipe: %v, %s", err, mode(stale))
	}
	if err := p.Close(); err != nil || mode(stale) != "none" {
		t.Errorf("Close = %v, there is %s", err, mode(stale))
	}
	for _, path := range []string{file, link, dir, below, "relative", ""} {
		before := mode(path)
		if p, err := OpenPipe(path); err == nil {
			p.Close()
			t.Errorf("OpenPipe(%q) makes a pipe", path)
		}
		if after := mode(path); after != before {
			t.Errorf("%q was %s and is %s", path, before, after)
		}
	}
	if text, err := os.ReadFile(file); string(text) != "text" || err != nil {
		t.Errorf("the file holds %q, %v", text, err)
	}
	if err := RemovePipe(file); err == nil {
		t.Error("RemovePipe takes a file")
	}

	p, err = OpenPipe(stale)
	if err != nil {
		t.Fatal(err)
	}
	os.Remove(stale)
	os.WriteFile(stale, nil, 0o644) // somebody was faster
	if p.There() {
		t.Error("a file passes for the pipe")
	}
	if err := p.Close(); err != nil || mode(stale) != "-rw-r--r--" {
		t.Errorf("Close = %v, and leaves %s", err, mode(stale))
	}
}

func TestOverridePipeIsTriedAgain(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "folder", "pipe")
	if err := os.WriteFile(filepath.Join(dir, "folder"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	o := override(t, nil)
	for i := range 5 { // other pipes are asked for meanwhile, and do not wait
		o.wanted <- pipeFor{path, []string{fmt.Sprint("node", i)}}
	}
	eventually(t, "a complaint", func() bool { return strings.Contains(o.log.String(), "level=ERROR") })
	os.Remove(filepath.Join(dir, "folder"))
	eventually(t, "the pipe", func() bool { return mode(path) == "prw-------" })
	if n := strings.Count(o.log.String(), "level=ERROR"); n != 1 {
		t.Errorf("%d complaints; want one:\n%s", n, o.log)
	}
	os.Remove(path) // by somebody who cleans up
	eventually(t, "it again", func() bool { return mode(path) == "prw-------" })
}

func TestOverrideThatIsNotTaken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	o := override(t, func(ctx context.Context, name string) error {
		if name == "node2" {
			return errors.New("Operation requires quorum")
		}
		<-ctx.Done() // a cluster that does not answer
		return ctx.Err()
	})
	o.wanted <- pipeFor{path, []string{"node2", "node3"}}
	eventually(t, "the pipe", func() bool { return mode(path) == "prw-------" })
	writePipe(t, path, "node2\n")
	eventually(t, "a refusal", func() bool { return strings.Contains(o.log.String(), "requires quorum") })
	writePipe(t, path, "node3\n")
	<-o.acked
	<-o.acked
	writePipe(t, path, "node2\n") // nobody who writes is held up
	o.stop()
	if got := mode(path); got != "none" {
		t.Errorf("at the end there is %s", got)
	}
}

// The script of Debian's fence-agents, as it is installed, in a name space
// where its pipe's folder is ours.
func TestConfirmTheOriginalScript(t *testing.T) {
	prereq.System(t)
	const script, directory = "/usr/sbin/fence_ack_manual", "/run/cluster"
	if text, err := os.ReadFile(script); err != nil || !bytes.HasPrefix(text, []byte("#!/bin/bash")) {
		t.Fatalf("%s is not the script of package fence-agents; run make deps", script)
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "fenced_override")
	cmd := exec.Command("unshare", "--mount", "sh", "-c",
		`mount -t tmpfs none /run && mkdir `+directory+` && mount --bind "$0" `+directory+` && exec `+script+` node2.example.com`, dir)
	cmd.Stdin = strings.NewReader("absolutely\n")
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(30*time.Second, func() { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	o := override(t, nil)
	o.wanted <- pipeFor{path, []string{"Node2.example.com"}} // it may wait before, or come later
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	select {
	case name := <-o.acked:
		if name != "Node2.example.com" {
			t.Errorf("it acknowledges %s", name)
		}
	case <-time.After(time.Minute):
		t.Error("it acknowledges nobody")
	}
	if !strings.HasSuffix(out.String(), "\nDone\n") {
		t.Errorf("it says\n%s", &out)
	}
}
