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

// unixSocket is where cmand finds the process.
type unixSocket struct {
	*net.UnixListener
	socket string
	file   fs.FileInfo // of the socket
	lock   *os.File
}

// open makes the socket, unless another process has it.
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
	d.SetUnlinkOnClose(false) // it may be another's by then
	if err = os.Chmod(d.socket, 0o600); err == nil {
		d.file, err = os.Lstat(d.socket)
	}
	if err != nil {
		d.UnixListener.Close()
	}
	return err
}

// again restores a socket that was removed, and its lock if that was removed
// as well. Another process that has come meanwhile has that.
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

// close removes the socket if this process made it.
func (d *unixSocket) close() {
	if file, err := os.Lstat(d.socket); err == nil && os.SameFile(file, d.file) {
		os.Remove(d.socket)
	}
	d.UnixListener.Close()
	d.lock.Close()
}

// serveSocket answers at the socket until the loop has ended. When the socket was
// removed, with its folder perhaps, it is restored: a cmand that is started
// later would find none, start another process, and this one would go unfed.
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
			p.say(p.o.Warn, "recreated the missing watchdog socket", "socket", d.socket)
			d.UnixListener.Close()
			if next.lock != d.lock {
				d.lock.Close()
			}
			d = next
			wg.Go(func() { p.accept(next, wg) })
		}
	}
}

// own takes the lock that says that this process is the only one.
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
			case <-time.After(100 * time.Millisecond): // no descriptors, perhaps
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
				p.say(p.o.Warn, "rejected a connection to the watchdog socket", "err", err)
			}
		})
	}
}

// trusted reports whether the peer is of this process's user, or root.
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
