package watchdog

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// unixSocket is the socket on which the watchdog process listens for cmand.
type unixSocket struct {
	*net.UnixListener
	socket string
	file   fs.FileInfo // identifies the socket file
	lock   *os.File
}

// open creates the socket. It fails if another process holds the socket's lock file.
func open(socket string) (*unixSocket, error) {
	lock, err := own(socket + ".lock")
	if err != nil {
		return nil, err
	}
	d := &unixSocket{socket: socket, lock: lock}
	if err := d.listen(); err != nil {
		lock.Close()
		return nil, err
	}
	return d, nil
}

func (d *unixSocket) listen() (err error) {
	if err := os.Remove(d.socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot replace a stale socket: %v", err)
	}
	if d.UnixListener, err = net.ListenUnix("unix", &net.UnixAddr{Name: d.socket, Net: "unix"}); err != nil {
		return err
	}
	d.SetUnlinkOnClose(false) // when the listener is closed, the path may belong to another process
	if err = os.Chmod(d.socket, 0o600); err == nil {
		d.file, err = os.Lstat(d.socket)
	}
	if err != nil {
		d.UnixListener.Close()
	}
	return err
}

// again recreates a socket that was removed, and also the lock file if that was removed too. It fails if
// another process has taken the new lock file in the meantime.
func (d *unixSocket) again() (*unixSocket, error) {
	ours, err := d.lock.Stat()
	if there, terr := os.Stat(d.socket + ".lock"); err == nil && terr == nil && os.SameFile(ours, there) {
		next := &unixSocket{socket: d.socket, lock: d.lock}
		return next, next.listen()
	}
	if err := os.MkdirAll(filepath.Dir(d.socket), 0o755); err != nil {
		return nil, err
	}
	return open(d.socket)
}

// close closes the socket and releases the lock. It leaves the socket file in place if another process has
// replaced it.
func (d *unixSocket) close() {
	if file, err := os.Lstat(d.socket); err == nil && os.SameFile(file, d.file) {
		os.Remove(d.socket)
	}
	d.UnixListener.Close()
	d.lock.Close()
}

// serveSocket accepts clients until the event loop exits. If the socket or its directory is removed,
// serveSocket recreates both. Otherwise a cmand started later would find no socket and start a second
// watchdog process, and the first watchdog process would get no more keepalives.
func (p *process) serveSocket(d *unixSocket, wg *sync.WaitGroup) {
	wg.Go(func() { p.accept(d, wg) })
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-p.ended:
			d.close()
			return
		case <-ticker.C:
		}
		if _, err := os.Lstat(d.socket); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if next, err := d.again(); err == nil {
			p.queueLog(p.o.Warn, "recreated the missing watchdog socket", "socket", d.socket)
			d.UnixListener.Close()
			if next.lock != d.lock {
				d.lock.Close()
			}
			d = next
			wg.Go(func() { p.accept(next, wg) })
		}
	}
}

// own takes the file lock that ensures that only one watchdog process runs.
func own(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("another watchdog process is running: %s: %v", path, err)
	}
	return f, nil
}

func (p *process) accept(l net.Listener, wg *sync.WaitGroup) {
	for {
		c, err := l.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			select {
			case <-p.ended:
				return
			case <-time.After(100 * time.Millisecond): // the process may be out of file descriptors; retry after a pause
				continue
			}
		}
		if !trusted(c) {
			c.Close()
			continue
		}
		done := make(chan struct{})
		wg.Go(func() {
			select {
			case <-p.ended:
			case <-done:
			}
			c.Close()
		})
		wg.Go(func() {
			defer close(done)
			if err := p.converse(&conn{Conn: c}); err != nil {
				p.queueLog(p.o.Warn, "rejected a connection to the watchdog socket", "err", err)
			}
		})
	}
}

// trusted reports whether the peer runs as root or as the same user as this process.
func trusted(c net.Conn) bool {
	raw, err := c.(*net.UnixConn).SyscallConn()
	if err != nil {
		return false
	}
	var cred *unix.Ucred
	cerr := raw.Control(func(fd uintptr) {
		cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	return cerr == nil && err == nil && (cred.Uid == 0 || int(cred.Uid) == os.Geteuid())
}
