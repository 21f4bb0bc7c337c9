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

// checkInterval is how often a Listener checks that its socket file still exists.
const checkInterval = time.Second

// exitWait is how long Listen waits for another listener to exit. A killed process keeps its socket
// until the kernel has terminated all its threads.
const exitWait = 2 * time.Second

var errInUse = errors.New("another daemon is using it")

// Listener listens on the UNIX socket that the commands connect to. If the socket file or its directory
// is deleted, a [Server] recreates it, so that the commands can still reach cmand.
type Listener struct {
	path   string
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
	warn   atomic.Pointer[func(text string, args ...any)]

	mu   sync.Mutex
	now  *net.UnixListener
	file fs.FileInfo // identifies the socket file of the current listener
}

// Listen creates the socket. All users may connect, because permissions are checked per request. Listen
// replaces a stale socket. It fails if another process listens on path, or if path is not a socket.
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

// open creates the socket and closes the previous one. It holds the lock throughout, so that it creates
// no file after Close has removed the socket.
func (l *Listener) open() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.closed:
		return net.ErrClosed
	default:
	}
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
	// When u is closed, the path may already belong to another listener, so u must not unlink it.
	u.SetUnlinkOnClose(false)
	file, err := os.Lstat(l.path)
	if err == nil {
		err = os.Chmod(l.path, 0o666)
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

// accept accepts connections until u is closed. After an error, such as running out of file descriptors,
// it pauses and retries.
func (l *Listener) accept(u *net.UnixListener) {
	var logged time.Time
	for {
		c, err := u.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			if time.Since(logged) > logInterval && l.logWarning("cannot accept connections on the control socket", "err", err) {
				logged = time.Now()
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

// logWarning logs a warning. It returns false if no logger has been set yet.
func (l *Listener) logWarning(text string, args ...any) bool {
	warn := l.warn.Load()
	if warn != nil {
		(*warn)(text, args...)
	}
	return warn != nil
}

// watch recreates the socket whenever it has been deleted, until ctx is done.
func (l *Listener) watch(ctx context.Context) {
	output := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.closed:
			return
		case <-time.After(wait.Aligned(checkInterval)):
		}
		if l.there() {
			output = ""
			continue
		}
		err := l.open()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err == nil:
			l.logWarning("the control socket was deleted and has been recreated", "socket", l.path)
		case err.Error() != output:
			output = err.Error()
			l.logWarning("the control socket was deleted and cannot be recreated", "socket", l.path, "err", err)
		}
	}
}

// there reports whether the file at l.path is still this listener's socket.
func (l *Listener) there() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	file, err := os.Lstat(l.path)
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

// Close stops listening and removes the socket file.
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

// Addr returns the socket's address.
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
