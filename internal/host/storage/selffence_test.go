package storage_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"testing"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/sys/proc"
)

// startFakeControld runs the test program as a process that holds the lock file of dlm_controld until the returned
// function ends it. That function reports whether the process had been killed.
func startFakeControld(t *testing.T, h *fakeHost) (wasKilled func() bool) {
	const lockFile = "/run/dlm_controld/dlm_controld.pid"
	h.write(lockFile, "")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHeldLockspaces$")
	cmd.Env = append(os.Environ(), "FAKE_CONTROLD="+h.root+lockFile)
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "<nil>\n" {
		t.Fatalf("cannot lock %s: %q, %v", lockFile, line, err)
	}
	return func() bool {
		stdin.Close()
		_ = cmd.Wait()
		return !cmd.ProcessState.Exited()
	}
}

func TestHeldLockspaces(t *testing.T) {
	if file := os.Getenv("FAKE_CONTROLD"); file != "" {
		fmt.Println(proc.Daemon{LockFile: file}.Lock())
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	for _, tt := range []struct {
		lockspaces    []string
		final, killed bool
	}{
		{nil, false, false},
		{nil, true, true},
		{[]string{"lvm_vg"}, true, false}, // quorum may still return
	} {
		h := &fakeHost{t: t, root: t.TempDir()}
		for _, name := range tt.lockspaces {
			h.write("/sys/kernel/dlm/"+name, "")
		}
		wasKilled := startFakeControld(t, h)
		got, err := storage.Host{Root: h.root}.HeldLockspaces(tt.final)
		if killed := wasKilled(); err != nil || !slices.Equal(got, tt.lockspaces) || killed != tt.killed {
			t.Errorf("HeldLockspaces(%v) = %v, %v, killed: %v; want %v, killed: %v", tt.final, got, err, killed, tt.lockspaces, tt.killed)
		}
	}
	h := &fakeHost{t: t, root: t.TempDir()}
	h.write("/sys/kernel/dlm", "not a directory")
	if _, err := (storage.Host{Root: h.root}).HeldLockspaces(true); err == nil {
		t.Error("an unreadable list counts as empty")
	}
}
