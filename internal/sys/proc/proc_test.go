package proc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

// startShell runs a script that prints the PID of a descendant.
func startShell(t *testing.T, script string) (*Process, int) {
	t.Helper()
	cmd, out := exec.Command("sh", "-c", script), Head(100)
	cmd.Stdout = out
	p, err := Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	await(t, "the script prints", func() bool { return out.String() != "" })
	pid, err := strconv.Atoi(strings.TrimSpace(out.String()))
	if err != nil {
		t.Fatal(err)
	}
	return p, pid
}

func TestExitCode(t *testing.T) {
	for script, want := range map[string]int{"true": 0, "exit 7": 7, "kill $$": -1} {
		if err := Run(t.Context(), exec.Command("sh", "-c", script)); ExitCode(err) != want {
			t.Errorf("%s: %v; want %d", script, err, want)
		}
	}
	if err := Run(t.Context(), exec.Command("no-such-program")); !errors.Is(err, exec.ErrNotFound) {
		t.Errorf("missing program: %v", err)
	}
}

func TestCancelKillsOtherSessions(t *testing.T) {
	p, pid := startShell(t, `setsid sh -c 'echo $$; exec sleep 300' & wait`)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Wait(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Wait = %v", err)
	}
	await(t, "the descendant exits", func() bool { return !Running(pid, math.Inf(1)) })
}

func TestDaemonOutlivesChild(t *testing.T) {
	p, pid := startShell(t, `sleep 300 & echo $!`)
	defer syscall.Kill(pid, syscall.SIGKILL)
	if err := p.Wait(t.Context()); err != nil || !Running(pid, math.Inf(1)) {
		t.Errorf("Wait = %v; want success, with the daemon running", err)
	}
	if Running(pid, 0) {
		t.Error("a reused PID counts as the original process")
	}
}

func TestBuffers(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for limit := range 200 {
		head, tail, all := Head(limit), Tail(limit), ""
		for range 20 {
			chunk := strconv.Itoa(r.Int() >> r.IntN(63))
			fmt.Fprint(head, chunk)
			fmt.Fprint(tail, chunk)
			all += chunk
			n, over := min(limit, len(all)), len(all) > limit
			if head.String() != all[:n] || tail.String() != all[len(all)-n:] || head.Truncated() != over || tail.Truncated() != over {
				t.Fatalf("limit %d of %q: head %q, tail %q", limit, all, head, tail)
			}
		}
	}
}

// slowWriter stalls in its first write, like a reader on an overloaded host.
type slowWriter struct {
	*Buffer
	stall func()
}

func (w slowWriter) Write(p []byte) (int, error) {
	w.stall()
	return w.Buffer.Write(p)
}

func TestSlowReaderLosesNothing(t *testing.T) {
	cmd := exec.Command("head", "-c", "60000", "/dev/zero") // more than one read, and less than a pipe holds
	out := &slowWriter{Head(1 << 20), sync.OnceFunc(func() { time.Sleep(200 * time.Millisecond) })}
	cmd.Stdout, cmd.WaitDelay = out, time.Millisecond
	if err := Run(t.Context(), cmd); err != nil || len(out.Raw()) != 60000 {
		t.Errorf("Run = %v with %d bytes; want all 60000", err, len(out.Raw()))
	}
}
