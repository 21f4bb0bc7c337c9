package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"fangnetz/internal/sys/wait"
)

// checkInterval is how often a Listener looks whether its socket is still there.
const checkInterval = time.Second

// exitWait is how long Listen waits for another listener to go. A process that was killed keeps
// its socket until the kernel has ended all its threads.
const exitWait = 2 * time.Second

var errInUse = errors.New("another daemon is using it")

// Listener is the socket that the commands find. Whoever removes it, by
// mistake or with its folder, does not part the node from its commands: a
// [Server] has it restored.
type Listener struct {
	path   string
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
	warn   atomic.Pointer[func(text string, args ...any)]

	mu   sync.Mutex
	now  *net.UnixListener
	file fs.FileInfo // of its socket
}

// Listen makes the socket, open to all users: the policy is per request. A
// socket without a listener is replaced; one with a listener
// is an error, and so is anything that is not a socket.
func Listen(path string) (*Listener, error) {
	l := &Listener{path: path, conns: make(chan net.Conn), closed: make(chan struct{})}
	err := l.open()
	for deadline := time.Now().Add(exitWait); errors.Is(err, errInUse) && time.Now().Before(deadline); err = l.open() {
		time.Sleep(50 * time.Millisecond)
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// open makes the socket, and gives up the one before.
func (l *Listener) open() error {
	if err := os.MkdirAll(filepath.Dir(l.path), 0o755); err != nil {
		return err
	}
	if err := removeStale(l.path); err != nil {
		return err
	}
	u, err := net.ListenUnix("unix", &net.UnixAddr{Name: l.path, Net: "unix"})
	if err != nil {
		return err
	}
	u.SetUnlinkOnClose(false) // it may be another's by then
	file, err := os.Lstat(l.path)
	if err == nil {
		err = os.Chmod(l.path, 0o666)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closed:
		err = net.ErrClosed
	default:
	}
	if err != nil {
		u.Close()
		return err
	}
	if l.now != nil {
		l.now.Close()
	}
	l.now, l.file = u, file
	go l.accept(u)
	return nil
}

// accept takes connections until u is closed. That there are no descriptors is
// no reason to give up, nor to try without a pause.
func (l *Listener) accept(u *net.UnixListener) {
	var said time.Time
	for {
		c, err := u.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			if time.Since(said) > logInterval && l.say("cannot accept connections on the control socket", "err", err) {
				said = time.Now()
			}
			select {
			case <-l.closed:
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		select {
		case l.conns <- c:
		case <-l.closed:
			c.Close()
		}
	}
}

// say reports whether there is a log yet.
func (l *Listener) say(text string, args ...any) bool {
	warn := l.warn.Load()
	if warn != nil {
		(*warn)(text, args...)
	}
	return warn != nil
}

// watch restores the socket when it has gone, until ctx ends.
func (l *Listener) watch(ctx context.Context) {
	said := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.closed:
			return
		case <-time.After(wait.Aligned(checkInterval)):
		}
		if l.there() {
			said = ""
			continue
		}
		err := l.open()
		switch {
		case err == nil:
			l.say("the control socket was deleted and has been recreated", "socket", l.path)
		case err.Error() != said:
			said = err.Error()
			l.say("the control socket was deleted and cannot be recreated", "socket", l.path, "err", err)
		}
	}
}

// there reports whether the socket at path is this listener's.
func (l *Listener) there() bool {
	file, err := os.Lstat(l.path)
	l.mu.Lock()
	defer l.mu.Unlock()
	return err == nil && os.SameFile(file, l.file)
}

// Accept returns the next connection.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close ends the Listener, and removes its socket.
func (l *Listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		if l.there() {
			os.Remove(l.path)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.now.Close()
	})
	return nil
}

// Addr is the socket's.
func (l *Listener) Addr() net.Addr { return &net.UnixAddr{Name: l.path, Net: "unix"} }

func removeStale(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("cannot listen on %s: it is not a socket", path)
	}
	c, err := net.DialTimeout("unix", path, 5*time.Second)
	if err == nil {
		c.Close()
		return fmt.Errorf("cannot listen on %s: %w", path, errInUse)
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("cannot listen on %s: %v", path, err)
	}
	return os.Remove(path)
}
