package login_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/testing/prereq"
	"fangnetz/internal/web/login"
)

// start serves logins with PAM's modules as rules say, and returns the socket.
func start(t *testing.T, rules, cmand string, client uint32) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "login") // t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(filepath.Join(dir, "luci"), []byte(rules), 0o644)); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "s")
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: path, Net: "unixpacket"})
	if err != nil {
		t.Fatal(err)
	}
	s := &login.Server{Service: "luci", ConfDir: dir, Cmand: cmand, Client: client, Log: slog.New(slog.DiscardHandler),
		Checker: []string{"/proc/self/exe", "check-login"}}
	ended := make(chan error)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() {
		l.Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return path
}

const (
	permit = "auth required pam_permit.so\naccount required pam_permit.so\n"
	deny   = "auth required pam_deny.so\naccount required pam_permit.so\n"
	closed = "auth required pam_permit.so\naccount required pam_deny.so\n"
)

// cmand tells who asks it.
type cmand struct{ wire.Backend }

func (cmand) Act(ctx context.Context, _ wire.Action) (wire.Answer, error) {
	return wire.Answer{Problem: server.Caller(ctx)}, nil
}

// The kernel tells cmand the user who logged in, and the process stays root.
func TestCmandSeesTheUser(t *testing.T) {
	prereq.System(t)
	dir, err := os.MkdirTemp("", "cmand")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	l, err := server.Listen(filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	groups := make(chan []uint32, 10)
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() {
		served <- (&server.Server{Backend: cmand{}, Permissions: func(_ uint32, g []uint32) wire.Permission {
			select {
			case groups <- g:
			default:
			}
			return wire.Operate
		}}).Serve(ctx, l)
	}()
	defer func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	path := start(t, permit, l.Addr().String(), 0)
	for _, name := range []string{"nobody", "root"} {
		s, err := login.Open(t.Context(), path, name, "secret", "", "192.0.2.1")
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			a, err := wire.Over(s.Dial).Act(t.Context(), wire.Action{Verb: "stop"})
			if err != nil || a.Problem != name {
				t.Errorf("cmand sees %q, %v; want %s", a.Problem, err, name)
			}
		}
		if g := <-groups; name == "nobody" && len(g) > 0 && g[0] != 65534 {
			t.Errorf("nobody comes with the groups %v", g)
		}
		for len(groups) > 0 {
			<-groups
		}
		if s.User != name || os.Geteuid() != 0 {
			t.Errorf("%s is logged in; the process is user %d", s.User, os.Geteuid())
		}
		s.Close()
		if c, err := s.Dial(t.Context()); err == nil {
			c.Close()
			t.Error("after the logout there is still a way to cmand")
		}
	}
}

// Where descriptors have run out, the next login waits, and the others go on.
func TestLoginWithoutDescriptors(t *testing.T) {
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "s"), Net: "unixpacket"})
	if err != nil {
		t.Fatal(err)
	}
	ended, said := make(chan error, 1), make(signal, 1)
	go func() { ended <- (&login.Server{Log: slog.New(slog.NewTextHandler(said, nil))}).Serve(l) }()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	var before syscall.Rlimit
	if err := errors.Join(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before),
		syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: before.Max})); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)
	if err := unix.Connect(fd, &unix.SockaddrUnix{Name: l.Addr().String()}); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		t.Fatalf("it ended: %v", err)
	case <-said:
	}
	l.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// signal is told of each line of a log.
type signal chan struct{}

func (s signal) Write(line []byte) (int, error) {
	select {
	case s <- struct{}{}:
	default:
	}
	return len(line), nil
}

func TestPAMDecides(t *testing.T) {
	prereq.System(t)
	for name, c := range map[string]struct {
		rules, user string
		client      uint32
	}{
		"a wrong password":      {deny, "root", 0},
		"a closed account":      {closed, "root", 0},
		"an unknown user":       {permit, "nobody-of-that-name", 0},
		"no user":               {permit, "", 0},
		"a name with NUL in it": {permit, "nobody\x00", 0},
	} {
		if s, err := login.Open(t.Context(), start(t, c.rules, "", c.client), c.user, "secret", "", "::1"); !errors.Is(err, login.ErrRefused) {
			t.Errorf("%s: %+v, %v; want it refused", name, s, err)
		}
	}
	s, err := login.Open(t.Context(), start(t, permit, "/nowhere", 0), "nobody", "", "", "::1")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Dial(t.Context()); err == nil || err.Error() != "no such file or directory" {
		t.Errorf("without cmand: %v", err)
	}
}

// An answer that comes too late is not taken for that to the next request.
func TestLateAnswer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: path, Net: "unixpacket"})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	late := make(chan struct{})
	go func() {
		c, err := l.AcceptUnix()
		if err != nil {
			return
		}
		defer c.Close()
		buf := make([]byte, 1000)
		for _, answer := range []string{`{"user":"ada"}`, `{"error":"late"}`, `{"error":"in time"}`} {
			if _, err := c.Read(buf); err != nil {
				return
			}
			if strings.Contains(answer, "late") {
				<-late
			}
			c.Write([]byte(answer))
		}
	}()
	s, err := login.Open(t.Context(), path, "ada", "secret", "", "192.0.2.1")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Dial(t.Context()); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("without an answer: %v", err)
	}
	close(late)
	if _, err := s.Dial(t.Context()); err == nil || err.Error() != "in time" {
		t.Errorf("the next request: %v", err)
	}
}

func TestExpiryIsNamedOnlyAfterAllFactors(t *testing.T) {
	prereq.System(t)
	for second, want := range map[string]error{"pam_permit.so": login.ErrExpired, "pam_deny.so": login.ErrRefused} {
		rules := "auth required pam_permit.so\nauth required " + second + "\naccount required pam_debug.so acct=new_authtok_reqd\n"
		if _, err := login.Open(t.Context(), start(t, rules, "", 0), "nobody", "secret", "123456", "::1"); !errors.Is(err, want) {
			t.Errorf("with %s: %v; want %v", second, err, want)
		}
	}
}
