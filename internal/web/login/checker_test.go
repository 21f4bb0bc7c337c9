package login_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"os"
	"os/exec"
	ossignal "os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/sys/proc"
	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/web/login"
)

func TestMain(m *testing.M) {
	var err error
	switch os.Args[min(1, len(os.Args)-1)] {
	case "check-login":
		err = login.Check()
	case "check-login-like-a-module": // a module may change the IDs and the signal handlers of its process
		ossignal.Ignore(syscall.SIGHUP, syscall.SIGIO)
		err = errors.Join(syscall.Setresuid(65534, 65534, 65534), login.Check())
	case "serve-logins":
		err = serveLogins(os.Args[2], os.Args[3])
	default:
		m.Run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// serveLogins serves the socket "s" in dir, with the PAM rules of that directory.
func serveLogins(dir, checker string) error {
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: filepath.Join(dir, "s"), Net: "unixpacket"})
	if err != nil {
		return err
	}
	s := &login.Server{Service: "luci", ConfDir: dir, Log: slog.New(slog.DiscardHandler), Checker: []string{"/proc/self/exe", checker}}
	return s.Serve(l)
}

// openDir returns a directory that every user may write to.
func openDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "login")
	if err := errors.Join(err, os.Chmod(dir, 0o777)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// idleCmand returns a socket that accepts every connection.
func idleCmand(t *testing.T) string {
	path := filepath.Join(openDir(t), "cmand")
	l, err := net.Listen("unix", path)
	if err := errors.Join(err, os.Chmod(path, 0o777)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	return path
}

// faultyModule crashes or hangs the process that runs PAM, according to the user's name. For a hang, it adds a
// line with the PIDs of the checker, of itself and of its child to a file.
const faultyModule = `#!/bin/sh
case $PAM_USER in
crash) kill -KILL $PPID ;;
hang) sleep 600 & echo $PPID $$ $! >>$0.pids; wait ;;
esac
`

// await reports whether a condition becomes true within a minute.
func await(condition func() bool) bool {
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// awaitHangs returns the PIDs that faultyModule has noted, once it hangs in that many logins.
func awaitHangs(t *testing.T, module string, logins int) (pids []int) {
	t.Helper()
	var text []byte
	if !await(func() bool { text, _ = os.ReadFile(module + ".pids"); return bytes.Count(text, []byte("\n")) >= logins }) {
		t.Fatalf("the hung processes are %q; want those of %d logins", text, logins)
	}
	for field := range strings.FieldsSeq(string(text)) {
		pid, err := strconv.Atoi(field)
		if err != nil {
			t.Fatal(err)
		}
		pids = append(pids, pid)
	}
	return pids
}

func running(pid int) bool { return proc.Running(pid, math.Inf(1)) }

func awaitEnd(t *testing.T, pids ...int) {
	t.Helper()
	if !await(func() bool { return !slices.ContainsFunc(pids, running) }) {
		t.Errorf("some of the processes %v still run", pids)
	}
}

func TestAFaultyModuleCostsOnlyItsLogin(t *testing.T) {
	prereq.System(t)
	module := filepath.Join(t.TempDir(), "module")
	if err := os.WriteFile(module, []byte(faultyModule), 0o755); err != nil {
		t.Fatal(err)
	}
	path := start(t, "auth required pam_exec.so "+module+"\n"+permit, idleCmand(t), 0)
	open := func(ctx context.Context, user string) (*login.Session, error) {
		return login.Open(ctx, path, user, "secret", "", "::1")
	}
	earlier, err := open(t.Context(), "nobody")
	if err != nil {
		t.Fatal(err)
	}
	defer earlier.Close()
	if _, err := open(t.Context(), "crash"); !errors.Is(err, login.ErrRefused) {
		t.Errorf("with a crash: %v", err)
	}

	const limit = 16
	var browsers sync.WaitGroup
	patience, giveUp := context.WithCancel(t.Context())
	for range limit {
		browsers.Go(func() { open(patience, "hang") })
	}
	hung := awaitHangs(t, module, limit)
	if _, err := open(t.Context(), "nobody"); !strings.Contains(fmt.Sprint(err), "too many logins") {
		t.Errorf("beyond the limit: %v", err)
	}
	giveUp()
	browsers.Wait()
	awaitEnd(t, hung...)
	later, err := open(t.Context(), "nobody")
	for deadline := time.Now().Add(time.Minute); err != nil && time.Now().Before(deadline); later, err = open(t.Context(), "nobody") {
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil {
		t.Fatalf("after the hung logins were given up: %v", err)
	}
	later.Close()
	if c, err := earlier.Dial(t.Context()); err != nil || c.Close() != nil {
		t.Errorf("the earlier session: %v", err)
	}
}

// A checker holds a password.
func TestCheckerEndsWithItsParent(t *testing.T) {
	prereq.System(t)
	for name, c := range map[string]struct {
		checker string
		stopped bool
	}{
		"hung":                   {"check-login", false},
		"with other IDs":         {"check-login-like-a-module", false},
		"stopped with other IDs": {"check-login-like-a-module", true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := openDir(t)
			module, rules := filepath.Join(dir, "module"), filepath.Join(dir, "luci")
			err := errors.Join(os.WriteFile(module, []byte(faultyModule), 0o755), os.WriteFile(rules, []byte("auth required pam_exec.so "+module+"\n"), 0o644))
			if err != nil {
				t.Fatal(err)
			}
			cmd := exec.Command("/proc/self/exe", "serve-logins", dir, c.checker)
			parent, err := proc.Start(cmd)
			if err != nil {
				t.Fatal(err)
			}
			defer parent.Kill()
			var browser sync.WaitGroup
			defer browser.Wait()
			patience, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			browser.Go(func() {
				await(func() bool { // the socket appears late
					login.Open(patience, filepath.Join(dir, "s"), "hang", "secret", "", "::1")
					return patience.Err() != nil
				})
			})
			hung := awaitHangs(t, module, 1)
			defer func() { // pam_exec gives its program another session, which is left to systemd
				for _, pid := range slices.DeleteFunc(slices.Clone(hung), func(pid int) bool { return !running(pid) }) {
					syscall.Kill(pid, syscall.SIGKILL)
				}
				awaitEnd(t, hung...)
			}()
			checker := hung[0]
			if c.stopped {
				stop(t, checker)
			}
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			awaitEnd(t, checker)
		})
	}
}

// stop sends SIGSTOP to a process, and waits for its effect.
func stop(t *testing.T, pid int) {
	t.Helper()
	stopped := func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		return bytes.Contains(status, []byte("T (stopped)"))
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil || !await(stopped) {
		t.Fatalf("process %d has not stopped: %v", pid, err)
	}
}

// The module changes the IDs of all threads, while other sessions change those of single ones.
func TestSecondFactorBesideOtherSessions(t *testing.T) {
	prereq.Long(t)
	const logins, firstCode = 200, 10_000_000
	secret, text := filepath.Join(openDir(t), "secret"), "AAAAAAAAAAAAAAAAAAAAAAAAAA\n\" TOTP_AUTH\n"
	for i := range logins {
		text += fmt.Sprintln(firstCode + i) // emergency codes need no clock
	}
	if err := errors.Join(os.WriteFile(secret, []byte(text), 0o400), os.Chown(secret, 65534, 65534)); err != nil {
		t.Fatal(err)
	}
	path := start(t, "auth required pam_google_authenticator.so secret="+secret+"\n"+permit, idleCmand(t), 0)
	var sessions sync.WaitGroup
	defer sessions.Wait()
	busy, end := context.WithCancel(t.Context())
	defer end()
	for i := range logins {
		code := fmt.Sprint(firstCode + i)
		s, err := login.Open(t.Context(), path, "nobody", code, code, "::1")
		if err != nil {
			t.Fatalf("login %d: %v", i, err)
		}
		if i >= 3 {
			s.Close()
			continue
		}
		sessions.Go(func() {
			defer s.Close()
			for busy.Err() == nil {
				if c, err := s.Dial(busy); err != nil || c.Close() != nil {
					t.Errorf("session %d: %v", i, err)
					return
				}
			}
		})
	}
	if _, err := login.Open(t.Context(), path, "nobody", "10000000", "10000000", "::1"); !errors.Is(err, login.ErrRefused) {
		t.Errorf("a used code: %v", err)
	}
}
