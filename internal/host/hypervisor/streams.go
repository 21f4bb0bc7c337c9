package hypervisor

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

const defaultStreams = 4

// openStreams opens an SSH connection for each parallel migration stream, so that each has its own TCP
// connection, cipher and sshd process. A single stream uses the tunnel's existing connection.
func (t *tunnel) openStreams(n int, dial func() (remote, error)) error {
	if n < 2 {
		return nil
	}
	streams := make([]remote, n)
	logins := make([]func() error, n)
	for i := range logins {
		logins[i] = func() (err error) { streams[i], err = dial(); return err }
	}
	err := concurrently(logins...)
	t.streams = slices.DeleteFunc(streams, func(r remote) bool { return r == nil })
	if err != nil {
		return fmt.Errorf("cannot open %d parallel streams: %w", n, err)
	}
	return nil
}

// carry forwards the local connection `near` to the target's socket at path `far`. n is the number of
// connections that the local socket accepted before. QEMU opens its main channel first and then the parallel
// ones. Older versions distinguish the channels only by that order, so the main channel must be connected
// before another one is dialed.
func (t *tunnel) carry(near net.Conn, far string, n int, f rpcFilter) {
	memory := far == t.mig
	if memory && n == 0 {
		t.main = near
	} else if memory && len(t.streams) > 0 {
		t.begin(func() { t.sendStream(near, t.streams[(n-1)%len(t.streams)]) })
		return
	}
	dialling, dialled := context.WithCancel(t.ctx)
	t.begin(func() {
		defer dialled()
		defer near.Close()
		c, err := t.ssh.Dial("unix", far)
		if err != nil {
			t.fail(fmt.Errorf("cannot reach %s on the target: %w", far, err))
			return
		}
		dialled()
		if memory {
			c = countingConn{c, &t.sent}
		}
		if f.until != nil {
			defer context.AfterFunc(f.until, func() { near.Close(); c.Close() })()
		}
		t.join(filtered(near, f.reply), filtered(c, f.call))
	})
	if memory && n == 0 {
		<-dialling.Done()
	}
}

// countingConn is a connection that counts the bytes written to it. It updates the counter before each write
// begins.
type countingConn struct {
	net.Conn
	sent *atomic.Uint64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.sent.Add(uint64(len(p)))
	return c.Conn.Write(p)
}

func (c countingConn) CloseWrite() error {
	closeWrite(c.Conn)
	return nil
}

// sendStream forwards a parallel migration stream, which carries data only to the target. After a write error
// on such a stream, QEMU 7.2 can crash or deadlock. If the stream is lost, sendStream therefore fails the
// migration by closing QEMU's main connection, and discards the stream's remaining data.
func (t *tunnel) sendStream(near net.Conn, via remote) {
	defer near.Close()
	stop := context.AfterFunc(t.ctx, func() { near.Close() })
	defer stop()
	c, err := via.Dial("unix", t.mig) // c is closed together with its SSH connection
	if err != nil {
		t.fail(fmt.Errorf("cannot open a parallel stream: %w", err))
	} else if ssh.Copy(countingConn{c, &t.sent}, near) == nil {
		closeWrite(c)
		return
	}
	t.dropped.Store(true)
	t.main.Close()
	ssh.Copy(io.Discard, near)
}

// withholds reports whether a call would tell the target that cmand has aborted a parallel migration. libvirtd answers
// that call only after its QEMU, which may hang, and a cmand that exits cannot run reapTarget. If the connection closes
// instead, libvirtd kills that QEMU by itself. After any other failure the call passes, because its reply has the cause.
func (t *tunnel) withholds(m message, s *switchover) bool {
	aborted := len(t.streams) > 0 && s.unrevoked.Err() != nil
	return aborted && m.is(rpcFinish) && m.cancelled()
}

// reapTarget destroys the target's QEMU if it outlives a failed parallel migration. QEMU 7.2 can wait forever
// for a lost stream, and both libvirtds then wait for that QEMU's monitor. reapTarget acts only after the
// source has canceled the migration, because the guest can then never resume on the target.
func (t *tunnel) reapTarget(there *conn, name string, s *switchover) {
	if len(t.streams) == 0 {
		return
	}
	t.begin(func() {
		for overdue := false; !overdue; {
			overdue = s.discarded.Load()
			if wait.Sleep(t.ctx, there.limits.job) != nil {
				return
			}
		}
		act(t.ctx, there, there.limits.destroy, name, func(d *libvirt.Domain) error {
			if state, _, err := d.GetState(); err != nil || state != libvirt.DOMAIN_PAUSED {
				return err
			}
			return d.Destroy()
		})
	})
}

// concurrently runs all steps in parallel and waits for them. It returns the first error in argument
// order.
func concurrently(steps ...func() error) error {
	errs := make([]error, len(steps))
	var wg sync.WaitGroup
	for i, step := range steps {
		wg.Go(func() {
			if fault := recovered(func() { errs[i] = step() }); fault != nil {
				errs[i] = fault
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
