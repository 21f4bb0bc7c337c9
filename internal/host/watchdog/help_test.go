package watchdog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The test program plays several parts, which this variable tells it.
const partVariable = "WATCHDOG_TEST_PART"

// commVariable is the short name that a process of part qemu gives itself.
const commVariable = "WATCHDOG_TEST_COMM"

// testTimeout is T of the tests that run as processes. These tests check order and lower limits;
// TestJudge checks the exact times.
const testTimeout = 2 * time.Second

// hangLimit ends a wait for something that never happens.
const hangLimit = 45 * time.Second

// init keeps playHeadless on the first thread, which only an init function can do.
func init() {
	if os.Getenv(partVariable) == "headless" {
		runtime.LockOSThread()
	}
}

func TestMain(m *testing.M) {
	part := os.Getenv(partVariable)
	switch {
	case part == "":
		os.Exit(m.Run())
	case part == "qemu":
		playQEMU()
	case part == "headless":
		playHeadless()
	case part == "feeder":
		playFeeder()
	case strings.HasPrefix(part, "watchdog"):
		playWatchdog(part)
	case os.Getpid() == 1:
		playHost(part)
	}
	fmt.Fprintln(os.Stderr, "no such part here:", part)
	os.Exit(1)
}

// playQEMU is a machine that does not end on SIGTERM.
func playQEMU() {
	signal.Ignore(syscall.SIGTERM)
	if comm := os.Getenv(commVariable); comm != "" {
		setComm(comm)
	}
	for {
		time.Sleep(time.Hour)
	}
}

// setComm gives this process another short name.
func setComm(name string) {
	if err := os.WriteFile("/proc/self/comm", []byte(name), 0); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// playHeadless is a machine whose first thread has ended, as after a SIGKILL
// that another thread cannot follow yet.
func playHeadless() {
	setComm("qemu-system-x86")
	go func() {
		for {
			time.Sleep(time.Hour)
		}
	}()
	_, _ = os.Stdin.Read(make([]byte, 1)) // when it is told to
	_, _, _ = unix.Syscall(unix.SYS_EXIT, 0, 0, 0)
}

// playWatchdog is the real thing, but that one may be told not to kill. It
// plays in a name space made for it alone: it reboots.
func playWatchdog(part string) {
	if init, err := os.ReadFile("/proc/1/environ"); err != nil || !bytes.Contains(init, []byte(partVariable)) {
		fmt.Fprintln(os.Stderr, "not in a name space of the test")
		os.Exit(1)
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	o := Options{Socket: os.Args[1], Log: log.Info, Warn: log.Warn}
	if part == "watchdog unkillable" {
		o.processes = &Processes{kill: func(*qemu) error { return nil }}
	}
	if err := Serve(context.Background(), o); err != nil {
		log.Error("cannot serve", "err", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// playFeeder is a cmand that is well.
func playFeeder() {
	c := feedingClient(os.Args[1], "watchdog")
	fmt.Println("note feeding", int64(monotonic()))
	for {
		c.Feed()
		time.Sleep(50 * time.Millisecond)
	}
}

// feedingClient is a client of a watchdog that plays the part.
func feedingClient(socket, part string) *Client {
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	c, err := Dial(context.Background(), ClientOptions{
		Socket: socket, Log: log.Info, Warn: log.Warn,
		Path: "/usr/bin/env", Args: []string{"env", partVariable + "=" + part, self(), socket},
	})
	if err == nil {
		_, err = c.Configure(context.Background(), Config{VMs: []string{"vm1"}, Timeout: testTimeout})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return c
}

func self() string {
	path, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return path
}

// host is process 1 of a PID name space, inside it.
type host struct {
	socket string
	mu     sync.Mutex
	ended  map[int]bool
}

// playHost runs a scenario; it ends with status 0 when that has returned.
func playHost(scenario string) {
	if err := errors.Join(
		unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""),
		unix.Mount("proc", "/proc", "proc", 0, ""),
	); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	h := &host{socket: filepath.Join(os.Args[1], "s"), ended: map[int]bool{}}
	go func() {
		for {
			pid, err := unix.Wait4(-1, nil, 0, nil)
			if err != nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}
			h.mu.Lock()
			h.ended[pid] = true
			h.mu.Unlock()
		}
	}()
	scenarios[scenario](h)
	os.Exit(0)
}

// start has a process play a part, and returns its pid.
func (h *host) start(part string, argv ...string) int {
	p, err := os.StartProcess(self(), argv, &os.ProcAttr{
		Env: []string{partVariable + "=" + part}, Files: []*os.File{nil, os.Stdout, os.Stderr},
	})
	if err != nil {
		h.fail("cannot start %v: %v", argv, err)
	}
	return p.Pid
}

func (h *host) qemu(guest string) int {
	return h.start("qemu", "/usr/bin/qemu-system-x86_64", "-name", "guest="+guest+",debug-threads=on", "-S")
}

func (h *host) feeder() int { return h.start("feeder", "feeder", h.socket) }

func (h *host) gone(pid int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ended[pid]
}

// await polls until what is so.
func (h *host) await(fact string, what func() bool) {
	for deadline := time.Now().Add(hangLimit); !what(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.fail("still not so: %s", fact)
		}
	}
}

// lives watches the process for a time.
func (h *host) lives(pid int, what string, during time.Duration) {
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if h.gone(pid) {
			h.fail("%s has ended", what)
		}
	}
}

// watchdog is the pid of the listener on the socket.
func (h *host) watchdog() int {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		h.fail("%v", err)
	}
	defer unix.Close(fd)
	if err := unix.Connect(fd, &unix.SockaddrUnix{Name: h.socket}); err != nil {
		return 0
	}
	cred, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0
	}
	return int(cred.Pid)
}

func (h *host) fail(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "FAILED: "+format+"\n", args...)
	os.Exit(1)
}

// note tells the test of a moment.
func (h *host) note(what string) { fmt.Println("note", what, int64(monotonic())) }

// outcome is how a scenario ended.
type outcome struct {
	notes  map[string]time.Duration // monotonic, by what was noted last
	ended  time.Duration
	status syscall.WaitStatus // of process 1
	output string
}

// play runs a scenario in PID and mount name spaces of its own.
func play(t *testing.T, scenario string) outcome {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("name spaces need root")
	}
	cmd := exec.Command(self(), shortDir(t))
	cmd.Args[0] = "host"
	cmd.Env = append(os.Environ(), partVariable+"="+scenario)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS, Pdeathsig: unix.SIGKILL}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	runtime.LockOSThread() // the host dies with the thread that started it
	defer runtime.UnlockOSThread()
	err := cmd.Run()
	o := outcome{notes: map[string]time.Duration{}, ended: monotonic(), output: out.String()}
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	o.status = cmd.ProcessState.Sys().(syscall.WaitStatus)
	for line := range strings.Lines(o.output) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "note" {
			at, err := strconv.ParseInt(f[2], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			o.notes[f[1]] = time.Duration(at)
		}
	}
	t.Log(o.output)
	return o
}

// atLeast checks that low or more has passed from a note to until.
func (o outcome) atLeast(t *testing.T, from string, until, low time.Duration) {
	t.Helper()
	at, ok := o.notes[from]
	if took := until - at; !ok || took < low {
		t.Errorf("%v after %q, want at least %v", took, from, low)
	}
}

// rebooted wants that reboot(2) ended the host: process 1 is then killed as if
// by SIGHUP (reboot(2), "Behavior inside PID namespaces").
func (o outcome) rebooted(t *testing.T) {
	t.Helper()
	if !o.status.Signaled() || o.status.Signal() != syscall.SIGHUP {
		t.Errorf("process 1 ended with %v, want SIGHUP by reboot(2)", o.status)
	}
}

// endured wants that the scenario came to its end.
func (o outcome) endured(t *testing.T) {
	t.Helper()
	if !o.status.Exited() || o.status.ExitStatus() != 0 {
		t.Errorf("process 1 ended with %#x", o.status)
	}
}

// shortDir is a folder whose name leaves room for a socket's, open to all.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "w")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// await polls until what is so.
func await(t *testing.T, fact string, what func() bool) {
	t.Helper()
	for deadline := time.Now().Add(hangLimit); !what(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("still not so: %s", fact)
		}
	}
}
