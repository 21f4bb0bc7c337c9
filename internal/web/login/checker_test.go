package login_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/web/login"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "check-login" {
		if login.Check() != nil {
			os.Exit(1)
		}
		return
	}
	m.Run()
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

// faultyModule crashes or hangs the process that runs PAM, according to the user's name.
const faultyModule = `#!/bin/sh
case $PAM_USER in
crash) kill -KILL $PPID ;;
hang) echo $PPID >>$0.pids; sleep 600 ;;
esac
`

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
	for pids := []byte(nil); len(strings.Fields(string(pids))) < limit; pids, _ = os.ReadFile(module + ".pids") {
		time.Sleep(10 * time.Millisecond)
	}
	if _, err := open(t.Context(), "nobody"); !strings.Contains(fmt.Sprint(err), "too many logins") {
		t.Errorf("beyond the limit: %v", err)
	}
	giveUp()
	browsers.Wait()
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
