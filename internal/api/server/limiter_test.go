package server_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

const nobody = 65534

// TestMain is also the process of the user nobody, which does what the
// environment says.
func TestMain(m *testing.M) {
	if what := os.Getenv("WIRE_TEST_NOBODY"); what != "" {
		if err := syscall.Setuid(nobody); err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		asNobody(what, os.Getenv("WIRE_TEST_SOCKET"))
		return
	}
	os.Exit(m.Run())
}

// asNobody does something, says a line of it, and ends when its input does.
func asNobody(what, path string) {
	var held []net.Conn
	defer func() {
		for _, c := range held {
			c.Close()
		}
	}()
	switch what {
	case "flood": // 20,000 connections, some of which ask without ever reading
		var mu sync.Mutex
		var wg sync.WaitGroup
		for range 100 {
			wg.Go(func() {
				for i := range 200 {
					c, err := net.Dial("unix", path)
					if err != nil {
						continue
					}
					if i%2 == 0 {
						c.SetDeadline(time.Now().Add(100 * time.Millisecond))
						io.WriteString(c, strings.Repeat("GET /v1/status HTTP/1.1\r\nHost: x\r\n\r\n", 500))
					}
					mu.Lock()
					held = append(held, c)
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		fmt.Println("held", len(held))
	case "fill": // up to the limit, and one more that reads
		for range 64 {
			c, err := net.Dial("unix", path)
			if err != nil {
				fmt.Println(err)
				return
			}
			held = append(held, c)
		}
		time.Sleep(100 * time.Millisecond)
		_, err := wire.New(path).Status(context.Background())
		fmt.Println(err)
	case "watch":
		for range 16 {
			go wire.New(path).Watch(context.Background(), func(wire.Event) error { return nil })
		}
		time.Sleep(time.Second)
		werr := wire.New(path).Watch(context.Background(), func(wire.Event) error { return nil })
		_, err := wire.New(path).Status(context.Background())
		fmt.Println(werr, err)
	}
	io.Copy(io.Discard, os.Stdin)
}

// nobodyDoes starts that process and returns its line; it runs until the test's
// end, or until it calls leave.
func nobodyDoes(t *testing.T, what, path string) (line func() string, leave func()) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("becoming another user needs root")
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), "WIRE_TEST_NOBODY="+what, "WIRE_TEST_SOCKET="+path)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	leave = sync.OnceFunc(func() {
		in.Close()
		cmd.Wait()
	})
	t.Cleanup(leave)
	lines := bufio.NewReader(out)
	return func() string {
		text, err := lines.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(text)
	}, leave
}

// testLog is a log that is looked at.
type testLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *testLog) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *testLog) awaits(t *testing.T, want string) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		s.mu.Lock()
		text := s.text.String()
		s.mu.Unlock()
		if strings.Contains(text, want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("the log does not say %q: %s", want, text)
		}
	}
}

func descriptors(t *testing.T) int {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(files)
}

// An ordinary user opens 20,000 connections. Root is answered meanwhile, and
// afterwards so is he.
func TestFloodOfConnections(t *testing.T) {
	var log testLog
	path := serve(t, &server.Server{Log: slog.New(slog.NewTextHandler(&log, nil)),
		Backend: &fake{status: func(context.Context) (cluster.Status, error) { return cluster.Status{Quorate: true}, nil }}})
	before := descriptors(t)
	line, leave := nobodyDoes(t, "flood", path)
	var most, asked atomic.Int64
	var slowest time.Duration
	over := make(chan string)
	go func() { over <- line() }()
	for held := ""; held == ""; {
		select {
		case held = <-over:
			t.Log(held, "connections")
		default:
		}
		began := time.Now()
		if st, err := wire.New(path).Status(t.Context()); err != nil || !st.Quorate {
			t.Fatalf("root is answered %+v, %v", st, err)
		}
		asked.Add(1)
		slowest = max(slowest, time.Since(began))
		most.Store(max(most.Load(), int64(descriptors(t))))
	}
	t.Logf("root asked %d times and waited for %v at most; %d descriptors more at most", asked.Load(), slowest, most.Load()-int64(before))
	if most.Load() > int64(before)+64+32+20 { // his, the refusals, root's own
		t.Errorf("%d descriptors are open, %d before", most.Load(), before)
	}
	log.awaits(t, "too many connections: some were refused")
	leave()
	for deadline := time.Now().Add(20 * time.Second); descriptors(t) > before+5; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d descriptors are still open, %d before", descriptors(t), before)
		}
	}
}

func TestRefusalNamesTheLimit(t *testing.T) {
	path := serve(t, &server.Server{Backend: &fake{
		status: func(context.Context) (cluster.Status, error) { return cluster.Status{}, nil },
		watch: func(ctx context.Context, emit func(wire.Event) error) error {
			emit(wire.Event{})
			<-ctx.Done()
			return ctx.Err()
		}}})
	line, leave := nobodyDoes(t, "fill", path)
	if got := line(); got != "too many connections from user nobody (64)" {
		t.Errorf("one connection too many: %s", got)
	}
	leave()
	line, _ = nobodyDoes(t, "watch", path)
	if got := line(); got != "too many watchers for user nobody (16) <nil>" {
		t.Errorf("one watcher too many: %s", got)
	}
}

// An administrator that is not root has more connections than other users.
func TestAdministratorsAreNotCounted(t *testing.T) {
	path := serve(t, &server.Server{Permissions: allow,
		Backend: &fake{status: func(context.Context) (cluster.Status, error) { return cluster.Status{}, nil }}})
	line, _ := nobodyDoes(t, "fill", path)
	if got := line(); got != "<nil>" {
		t.Errorf("the 65th connection: %s", got)
	}
}

// A socket that is removed, with its folder or without, is restored, and one
// that another process has put there is left alone.
func TestSocketComesBack(t *testing.T) {
	var log testLog
	path := serve(t, &server.Server{Log: slog.New(slog.NewTextHandler(&log, nil)),
		Backend: &fake{status: func(context.Context) (cluster.Status, error) { return cluster.Status{Quorate: true}, nil }}})
	back := func() {
		t.Helper()
		for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
			st, err := wire.New(path).Status(t.Context())
			if err == nil && st.Quorate {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("no answer: %v", err)
			}
		}
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	back()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o666 {
		t.Errorf("Stat = %v, %v; want mode 0666", info, err)
	}
	if err := os.RemoveAll(filepath.Dir(path)); err != nil {
		t.Fatal(err)
	}
	back()
	log.awaits(t, "the control socket was deleted")

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	leaveStale(t, path)
	back()

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	other, err := server.Listen(path)
	if err != nil {
		t.Fatal(err)
	}
	log.awaits(t, "another daemon is using it")
	if err := other.Close(); err != nil {
		t.Fatal(err)
	}
	back()
}

func TestListenerRemovesItsOwnSocketAlone(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	l, err := server.Listen(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	leaveStale(t, path)
	l.Close()
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept = %v", err)
	}
}

// A cmand without descriptors says so once, takes the connection when it has
// one again, and does not spin meanwhile.
func TestNoDescriptorsForACaller(t *testing.T) {
	if os.Getenv("WIRE_TEST_STARVED") == "" { // in a process of its own: other tests' connections may still be closing
		cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "WIRE_TEST_STARVED=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	var log testLog
	path := serve(t, &server.Server{Log: slog.New(slog.NewTextHandler(&log, nil)),
		Backend: &fake{status: func(context.Context) (cluster.Status, error) { return cluster.Status{Quorate: true}, nil }}})
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	caller := os.NewFile(uintptr(fd), "caller")
	defer caller.Close()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	low := limit
	low.Cur = uint64(descriptors(t)) // all of them are in use
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low); err != nil {
		t.Fatal(err)
	}
	for {
		f, err := os.Open("/dev/null") // but for some that were closed
		if err != nil {
			break
		}
		defer f.Close()
	}
	err = syscall.Connect(fd, &syscall.SockaddrUnix{Name: path})
	if err == nil {
		log.awaits(t, "too many open files")
		time.Sleep(time.Second)
	}
	if err := errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(log.text.String(), "too many open files"); n != 1 {
		t.Errorf("said %d times", n)
	}
	if _, err := io.WriteString(caller, "GET /v1/status HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if answer, err := io.ReadAll(caller); err != nil || !strings.Contains(string(answer), `"quorate":true`) {
		t.Errorf("answer %q, %v", answer, err)
	}
}

// A client that sends a body slowly, or never asks, holds its own
// connections and no other's.
func TestSlowCallers(t *testing.T) {
	path := serve(t, &server.Server{Permissions: allow, Backend: &fake{
		status: func(context.Context) (cluster.Status, error) { return cluster.Status{}, nil }}})
	for i := range 100 {
		c, err := net.Dial("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		text := "PUT /v1/config?file=x HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\nx"
		if _, err := io.WriteString(c, text[:len(text)-i%2*30]); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := wire.New(path).Status(t.Context()); err != nil {
		t.Error(err)
	}
}
