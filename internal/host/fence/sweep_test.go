package fence_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// TestEveryWayToFail has an agent fail in each way that a program can: the error
// says in which, and nothing is left of it, neither goroutine nor descriptor nor
// child.
func TestEveryWayToFail(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	program := func(text string, mode os.FileMode) func(string) error {
		return func(p string) error { return os.WriteFile(p, []byte(text), mode) }
	}
	goroutines, files := runtime.NumGoroutine(), descriptors(t)
	for _, tt := range []struct {
		name string
		make func(path string) error
		want string // in the error; empty: success
	}{
		{"not_there", func(string) error { return nil }, "not found"},
		{"a_folder", func(p string) error { return os.Mkdir(p, 0o755) }, "not found"},
		{"not_executable", program("#!/bin/sh\n", 0o644), "not found"},
		{"dangling", func(p string) error { return os.Symlink("/nowhere", p) }, "not found"},
		{"no_interpreter", program("#!/nowhere/sh\n", 0o755), "no such file or directory"},
		{"no_program", program("\x7fnothing", 0o755), "exec format error"},
		{"empty", program("", 0o755), "exec format error"},
		{"fails_in_silence", program("#!/bin/sh\nexit 7\n", 0o755), "exit status 7"},
		{"dies", program("#!/bin/sh\nkill -SEGV $$\n", 0o755), "signal: segmentation fault"},
		{"reads_nothing", program("#!/bin/sh\nexec <&-\necho sorry >&2\nexit 1\n", 0o755), "exit status 1: sorry"},
		{"reads_nothing_and_succeeds", program("#!/bin/sh\nexec <&-\nexit 0\n", 0o755), ""},
		{"floods_both", program("#!/bin/sh\nhead -c 5000000 /dev/zero | tr '\\0' x >&2; head -c 5000000 /dev/zero; exit 1\n", 0o755), "exit status 1"},
		{"hangs", program("#!/bin/sh\nsleep 1000 & wait\n", 0o755), "timed out after 1s"},
		{"hangs_and_will_not_die", program("#!/bin/sh\ntrap '' TERM INT HUP\nwhile :; do sleep 1; done\n", 0o755), "timed out after 1s"},
		{"leaves_a_child_with_its_outputs", program("#!/bin/sh\nsleep 1000 &\nexit 1\n", 0o755), "exit status 1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := tt.make(path(tt.name)); err != nil {
				t.Fatal(err)
			}
			// More than a pipe holds: a program that reads nothing is not waited for.
			c := config(method("a", conf.Device{Name: "d", Attrs: attrs("port=" + strings.Repeat("1", 200<<10))}))
			c.FenceDevices = append(c.FenceDevices, conf.FenceDevice{Name: "d", Agent: path(tt.name), Attrs: attrs("agent=" + path(tt.name))})
			if c.FenceDaemon.AgentTimeout = time.Second; tt.name == "floods_both" {
				c.FenceDaemon.AgentTimeout = time.Minute // a busy machine needs more than a second for 10 MB
			}
			tried, err := fencer(t).Method(t.Context(), c, 1, 0, 0)
			switch {
			case tt.want == "" && (err != nil || len(tried) != 1 || tried[0].Error != ""):
				t.Errorf("Method = %+v, %v; want success", tried, err)
			case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || len(tried) != 1 || !strings.Contains(tried[0].Error, tt.want)):
				t.Errorf("Method = %+v, %v; want an attempt and an error that say %q", tried, err, tt.want)
			}
		})
	}
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		left := children(t)
		if runtime.NumGoroutine() <= goroutines && descriptors(t) <= files && len(left) == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d goroutines before, %d after; %d descriptors before, %d after; children: %v", goroutines, runtime.NumGoroutine(), files, descriptors(t), left)
		}
	}
}

// TestNoDescriptorLeft has an agent that cannot be started for want of
// descriptors: the error says so, and not that the agent failed.
func TestNoDescriptorLeft(t *testing.T) {
	var was syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &was); err != nil {
		t.Fatal(err)
	}
	f, c := fencer(t), config(method("a", device("fake")))
	if _, err := f.Method(t.Context(), c, 1, 0, 0); err != nil { // its metadata is known now
		t.Fatal(err)
	}
	less := was
	less.Cur = uint64(descriptors(t))
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &less); err != nil {
		t.Fatal(err)
	}
	_, err := f.Method(t.Context(), c, 1, 0, 0)
	if rerr := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &was); rerr != nil {
		t.Fatal(rerr)
	}
	if err == nil || !strings.Contains(err.Error(), "too many open files") {
		t.Errorf("Method = %v; want too many open files", err)
	}
}

func descriptors(t *testing.T) int {
	t.Helper()
	fds, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(fds)
}

// children are the command lines of this process's children.
func children(t *testing.T) (lines []string) {
	t.Helper()
	tasks, err := filepath.Glob("/proc/self/task/*/children")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range tasks {
		text, _ := os.ReadFile(file) // a thread may have ended
		for _, pid := range strings.Fields(string(text)) {
			line, _ := os.ReadFile("/proc/" + pid + "/cmdline")
			lines = append(lines, strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return lines
}
