package reboot

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestMain makes the test binary its own runner.
func TestMain(m *testing.M) {
	if len(os.Args) == 5 && os.Args[1] == "runner" {
		if err := hostIn(os.Args[2]).Serve(context.Background(), os.Args[3], os.Args[4]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

func hostIn(dir string) Host {
	return Host{Root: dir, HookDir: dir + "/hooks", RunDir: dir, LogFile: dir + "/log", Runner: []string{"/proc/self/exe", "runner", dir}}
}

// newHost returns a host whose commands for a reboot are fakes, which note their calls.
func newHost(t *testing.T) Host {
	h := hostIn(t.TempDir())
	t.Setenv("PATH", h.Root+"/bin:/usr/bin:/bin")
	for _, name := range []string{"reboot", "systemctl"} {
		h.script(t, "bin/"+name, "echo "+name+" $* >>calls")
	}
	return h
}

// script writes a shell script that runs in the host's root.
func (h Host) script(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(h.Root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("#!/bin/sh\ncd "+h.Root+"\n"+text+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}

func (h Host) calls() string {
	text, _ := os.ReadFile(h.Root + "/calls") // it is missing before the first call
	return strings.Join(strings.Fields(string(text)), " ")
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("error = %v; want %q", err, text)
	}
}

func TestHooksRunInOrderAndOnce(t *testing.T) {
	h := newHost(t)
	for _, name := range []string{"20-b", "10-a", "10-a~", "10-a.dpkg-old", "20-b.rpmnew", ".hidden"} {
		h.script(t, "hooks/"+name, "echo "+name+" >>calls")
	}
	if err := os.WriteFile(h.HookDir+"/README", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if facts := h.Facts(t.Context()); !slices.Equal(facts.Hooks, []string{"10-a", "20-b"}) || facts.Problem != "" {
		t.Errorf("facts = %+v", facts)
	}
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			if err := h.RunHooks(t.Context(), 7, time.Minute); err != nil {
				t.Error(err)
			}
		})
	}
	if wg.Wait(); h.calls() != "10-a 20-b" {
		t.Errorf("calls of one run = %q", h.calls())
	}
	if err := h.RunHooks(t.Context(), 8, time.Minute); err != nil || h.calls() != "10-a 20-b 10-a 20-b" {
		t.Errorf("the next run: %v; calls = %q", err, h.calls())
	}
}

func TestFailedHookEndsTheRun(t *testing.T) {
	h := newHost(t)
	h.script(t, "hooks/a", "echo a >>calls; echo https://user:secret@mirror.example.com; exit 3")
	h.script(t, "hooks/b", "echo b >>calls")
	for range 2 {
		err := h.RunHooks(t.Context(), 1, time.Minute)
		wantError(t, err, "hooks/a failed: exit status 3")
		if strings.Contains(fmt.Sprint(err), "secret") || h.calls() != "a" {
			t.Errorf("error = %v; calls = %q", err, h.calls())
		}
	}
}

func TestHookTimeout(t *testing.T) {
	h := newHost(t)
	h.script(t, "hooks/a", "exec sleep 600")
	wantError(t, h.RunHooks(t.Context(), 1, 50*time.Millisecond), "timed out after 50ms")
}

// A hook that upgrades Fangnetz ends the cmand that has started it.
func TestHooksOutliveTheirCaller(t *testing.T) {
	h := newHost(t)
	h.script(t, "hooks/a", "echo began >>calls; until [ -e go ]; do sleep 0.01; done; echo ended >>calls")
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for h.calls() == "" && ctx.Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
		cancel()
	}()
	wantError(t, h.RunHooks(ctx, 1, time.Minute), "hooks/a")
	h.script(t, "go", "")
	if err := h.RunHooks(t.Context(), 1, time.Minute); err != nil || h.calls() != "began ended" {
		t.Errorf("the second caller: %v; calls = %q", err, h.calls())
	}
}

func TestHookThatOthersCanChange(t *testing.T) {
	for _, open := range []string{"hooks", "hooks/a", "elsewhere", "elsewhere/b"} {
		h := newHost(t)
		h.script(t, "hooks/a", "echo a >>calls")
		if err := os.Symlink(h.script(t, "elsewhere/b", "echo b >>calls"), h.HookDir+"/b"); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(filepath.Join(h.Root, open), 0o775); err != nil {
			t.Fatal(err)
		}
		want := open + " is writable by its group or by others"
		wantError(t, h.RunHooks(t.Context(), 1, time.Minute), want)
		if facts := h.Facts(t.Context()); !strings.Contains(facts.Problem, want) || h.calls() != "" {
			t.Errorf("%s: facts = %+v; calls = %q", open, facts, h.calls())
		}
	}
}

func TestRebootCommand(t *testing.T) {
	h := newHost(t)
	err1 := h.Reboot(t.Context(), false)
	h.script(t, "run/systemd/system/unit", "")
	if err2 := h.Reboot(t.Context(), false); err1 != nil || err2 != nil || h.calls() != "reboot systemctl reboot" {
		t.Errorf("errors = %v, %v; calls = %q", err1, err2, h.calls())
	}
	h.script(t, "bin/systemctl", "exit 1")
	wantError(t, h.Reboot(t.Context(), false), "systemctl reboot failed: exit status 1")
}

func TestRebootLooksForGuests(t *testing.T) {
	h := newHost(t)
	run := func(pid string, argv ...string) {
		if err := os.WriteFile(h.script(t, "proc/"+pid+"/cmdline", ""), []byte(strings.Join(argv, "\x00")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run("1", "/usr/bin/qemu-system-x86_64", "-machine", "none") // libvirt probes a new QEMU
	run("2")
	run("3", "find", "-name", "guest=web")
	if err := h.Reboot(t.Context(), false); err != nil {
		t.Error(err)
	}
	run("4", "/usr/bin/qemu-system-x86_64", "-name", "guest=stray,debug-threads=on")
	wantError(t, h.Reboot(t.Context(), false), "a reboot would stop stray")
	if err := h.Reboot(t.Context(), true); err != nil || h.calls() != "reboot reboot" {
		t.Errorf("with stopVMs: %v; calls = %q", err, h.calls())
	}
}

func TestReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		disk, connection, peerDisk string
		last, inSync               bool
	}{
		"in sync":         {"UpToDate", "Connected", "UpToDate", false, true},
		"peer is away":    {"UpToDate", "Connecting", "DUnknown", true, false},
		"peer catches up": {"UpToDate", "Connected", "Inconsistent", true, false},
		"node catches up": {"Inconsistent", "Connected", "UpToDate", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.script(t, "proc/drbd", "")
			h.script(t, "bin/drbdsetup", fmt.Sprintf(`echo 'exists resource name:r0 role:Secondary
exists connection name:r0 conn-name:peer connection:%s role:Secondary
exists device name:r0 volume:0 minor:0 disk:%s
exists peer-device name:r0 conn-name:peer volume:0 peer-disk:%s
exists -'; [ ! -e asked ] || touch asked-again; touch asked`, c.connection, c.disk, c.peerDisk))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() {
				for _, err := os.Stat(h.Root + "/asked-again"); err != nil && ctx.Err() == nil; _, err = os.Stat(h.Root + "/asked-again") {
					time.Sleep(5 * time.Millisecond)
				}
				cancel()
			}()
			if err := h.AwaitSync(ctx); !c.inSync {
				wantError(t, err, "/dev/drbd0 (resource r0) is not in sync")
			} else if err != nil {
				t.Error(err)
			}
			facts, err := h.Facts(t.Context()), h.Reboot(t.Context(), false)
			if (len(facts.LastCopies) > 0) != c.last || (err != nil) != c.last || (h.calls() == "") != c.last {
				t.Errorf("facts = %+v; reboot: %v; calls = %q", facts, err, h.calls())
			}
		})
	}
}
