package app

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/corosync"
)

const backoffTime = 15 * time.Second

func TestBackoff(t *testing.T) {
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	r := backoff(t.TempDir() + "/backoff")
	wants := func(waits bool) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := r.wait(ctx, 3, backoffTime, log); (err != nil) != waits {
			t.Errorf("wait = %v; want it to wait: %v", err, waits)
		}
	}
	wants(false)
	r.joined(errors.New("corosync did not start"), log)
	wants(false) // not in anybody's way
	r.joined(&corosync.SplitRingError{Node: "node2"}, log)
	wants(true)
	aged := func(age time.Duration) {
		at := time.Now().Add(-age)
		if err := os.Chtimes(string(r), at, at); err != nil {
			t.Fatal(err)
		}
	}
	aged(backoffTime + 10*time.Second)
	wants(false)
	r.joined(&corosync.SplitRingError{Node: "node2"}, log)
	aged(backoffTime + 10*time.Second)
	wants(true) // twice as long
	aged(2*backoffTime + 10*time.Second)
	wants(false)
	for range 100 {
		r.joined(&corosync.SplitRingError{Node: "node2"}, log)
	}
	aged(maxBackoff + 20*time.Second)
	wants(false)
	r.joined(nil, log)
	if n, _ := r.count(); n != 0 {
		t.Errorf("after a node has joined it has been in the way %d times", n)
	}
	wants(false)
}

// An administrator that has repaired the network removes the file, and need not
// wait.
func TestBackoffEndsWithItsFile(t *testing.T) {
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	r := backoff(t.TempDir() + "/backoff")
	if err := r.note(); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		go func() {
			time.Sleep(5 * time.Second)
			os.Remove(string(r))
		}()
		if err := r.wait(t.Context(), 3, backoffTime, log); err != nil || time.Since(began) > 10*time.Second {
			t.Errorf("wait = %v after %v; want it to end when the file is removed", err, time.Since(began))
		}
	})
}

func TestWhatWasTriedIsNotTriedAgain(t *testing.T) {
	dir := t.TempDir()
	r, file := backoff(dir+"/backoff"), dir+"/cluster.conf"
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if r.unchangedSince(file) {
		t.Error("nothing was tried, and it is known")
	}
	r.joined(&corosync.SplitRingError{Node: "node2"}, slog.New(slog.DiscardHandler))
	for _, c := range []struct {
		tried time.Duration // after the file was put there
		want  bool
	}{{time.Minute, true}, {-time.Minute, false}} {
		at := time.Now().Add(c.tried)
		if err := os.Chtimes(string(r), at, at); err != nil {
			t.Fatal(err)
		}
		if got := r.unchangedSince(file); got != c.want {
			t.Errorf("tried %v after the file was put there: known is %t", c.tried, got)
		}
	}
}
