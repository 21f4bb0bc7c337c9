package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// libvirtSockets are the places where libvirtd, or the daemon for QEMU alone,
// listens.
var libvirtSockets = []string{
	"/run/libvirt/libvirt-sock", "/run/libvirt/virtqemud-sock",
	"/var/run/libvirt/libvirt-sock", "/var/run/libvirt/virtqemud-sock",
}

// remote is an SSH connection to a node.
type remote interface {
	Dial(network, address string) (net.Conn, error) // network "unix": a socket over there
	Run(ctx context.Context, command string) error  // through the login shell
	Close() error
}

// acceptAgain is how long a socket rests that could not accept a connection.
const acceptAgain = 100 * time.Millisecond

// tunnel carries one migration: two UNIX sockets on this host, each connected
// through SSH to one on the target. It lives in this process. When the
// process dies libvirt loses the target, cancels the migration, and the guest
// continues here.
type tunnel struct {
	ssh        remote
	keep       func()   // offers ssh to the next migration
	streams    []remote // one for each parallel stream; none for a single stream
	main       net.Conn // QEMU's first connection
	arrived    bool     // the target's QEMU has removed its socket
	libvirtd   string   // the target's libvirtd listens there
	virt       string   // socket that leads to it
	mig        string   // socket that leads to the target's QEMU, which listens on the same path there
	listeners  []net.Listener
	wg         sync.WaitGroup
	ctx        context.Context // ends with close
	cancel     context.CancelFunc
	finishSent atomic.Bool   // the target may have resumed the guest
	discarded  atomic.Bool   // the source has told the target that the migration failed
	sent       atomic.Uint64 // bytes for the target's QEMU
	dropped    atomic.Bool   // a channel closed while data was being sent

	mu    sync.Mutex
	fault error // the first one
}

// openTunnel listens on both sockets for a migration of the machine called
// name, and makes sure that the target has a libvirtd and the folder that its
// QEMU listens in. after is for what must be done when ctx has ended.
func (h *Host) openTunnel(ctx, after context.Context, to ssh.Destination, name string, streams int) (*tunnel, error) {
	if err := os.Mkdir(h.socketDir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("cannot create the migration socket directory: %w", err)
	}
	t := new(tunnel)
	t.virt, t.mig = socketPaths(h.socketDir, name)
	t.keep = func() { h.logins.keep(to, t.ssh, h.limits.login) }
	dial := func() (remote, error) { return h.dial(ctx, to) }
	reused := t.reuse(ctx, h.logins.take(to), h.limits.monitor)
	if !reused {
		var err error
		if t.ssh, err = dial(); err != nil {
			return nil, err
		}
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	steps := []func() error{func() error { return t.openStreams(streams, dial) }}
	if !reused {
		steps = append(t.firstSteps(ctx, h.socketDir), steps...)
	}
	if err := concurrently(steps...); err != nil {
		t.close(after, h.limits.clean)
		return nil, fmt.Errorf("on %s: %w", to.Host, err)
	}
	if err := t.listen(); err != nil {
		t.close(after, h.limits.clean)
		return nil, fmt.Errorf("cannot listen for the migration: %w", err)
	}
	return t, nil
}

// reuse adopts the connection of an earlier migration, if there is one and it still reaches libvirtd.
func (t *tunnel) reuse(ctx context.Context, kept remote, limit time.Duration) bool {
	if kept == nil {
		return false
	}
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	path, err := findLibvirtd(ctx, kept)
	if err != nil {
		kept.Close()
		return false
	}
	t.ssh, t.libvirtd = kept, path
	return true
}

// firstSteps find libvirtd and create the socket directory through a new connection.
func (t *tunnel) firstSteps(ctx context.Context, socketDir string) []func() error {
	return []func() error{
		func() (err error) { t.libvirtd, err = findLibvirtd(ctx, t.ssh); return err },
		func() error {
			if err := t.ssh.Run(ctx, bourne(socketFolder(socketDir))); err != nil {
				return fmt.Errorf("cannot create the migration socket directory: %w", err)
			}
			return nil
		}}
}

func (t *tunnel) listen() error {
	if err := t.forward(t.virt, t.libvirtd); err != nil {
		return err
	}
	if err := t.forward(t.mig, t.mig); err != nil || len(t.streams) == 0 {
		return err
	}
	return admitQEMU(t.mig)
}

// findLibvirtd returns the first of libvirt's sockets that answers.
func findLibvirtd(ctx context.Context, r remote) (string, error) {
	return wait.Call(ctx, func(context.Context) (path string, err error) {
		if fault := recovered(func() { path, err = firstSocket(r) }); fault != nil {
			return "", fault
		}
		return path, err
	})
}

// bourne is a command for any login shell that has script run by sh.
func bourne(script string) string { return "sh -c " + ssh.Quote(script) }

func firstSocket(r remote) (string, error) {
	var err error
	for _, path := range libvirtSockets {
		var c net.Conn
		if c, err = r.Dial("unix", path); err == nil {
			c.Close()
			return path, nil
		}
	}
	return "", fmt.Errorf("cannot reach libvirtd at any of %v: %w", libvirtSockets, err)
}

// forward listens on path, and joins each connection with one to far.
func (t *tunnel) forward(path, far string) error {
	os.Remove(path)
	l, err := listen(path)
	if err != nil {
		return err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		l.Close()
		return err
	}
	t.listeners = append(t.listeners, l)
	t.begin(func() { t.accept(l, far) })
	return nil
}

// accept joins connections until l is closed.
func (t *tunnel) accept(l net.Listener, far string) {
	for n := 0; ; {
		near, err := l.Accept()
		switch {
		case err == nil:
			t.carry(near, far, n)
			n++
			continue
		case errors.Is(err, net.ErrClosed):
			return
		}
		t.fail(fmt.Errorf("cannot accept a connection: %w", err)) // as when descriptors have run out
		if wait.Sleep(t.ctx, acceptAgain) != nil {
			return
		}
	}
}

// begin runs f in a goroutine that close waits for.
func (t *tunnel) begin(f func()) {
	t.wg.Go(func() {
		if err := recovered(f); err != nil {
			t.fail(err)
		}
	})
}

// join copies both ways until both ends have closed. Each direction is closed
// on its own: the last bytes of one must not be lost because the other has
// ended.
func (t *tunnel) join(near, c net.Conn) {
	defer c.Close()
	stop := context.AfterFunc(t.ctx, func() {
		near.Close()
		c.Close()
	})
	defer stop()
	back := make(chan struct{})
	t.begin(func() {
		defer close(back)
		t.pump(near, c)
	})
	t.pump(c, near)
	<-back
}

// pump copies until src ends and passes the end on. When dst takes no more,
// src is closed as well: otherwise its writer would wait for ever.
func (t *tunnel) pump(dst, src net.Conn) {
	err := ssh.Copy(dst, src)
	if errors.Is(err, io.EOF) {
		t.dropped.Store(true)
	}
	if err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, io.EOF) {
		t.fail(fmt.Errorf("tunnel: %w", err))
		src.Close()
		dst.Close()
		return
	}
	closeWrite(dst)
}

func closeWrite(c net.Conn) {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
}

func (t *tunnel) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fault == nil {
		t.fault = err
	}
}

// cause returns the first thing that went wrong in the tunnel, or nil. libvirt
// only sees that a connection ended.
func (t *tunnel) cause() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.fault
}

// explain adds the tunnel's own faults to the error of a migration.
func (t *tunnel) explain(err error) error {
	if err != nil && t.cause() != nil {
		err = fmt.Errorf("%w (%w)", err, t.cause())
	} else if broken := hasCode(err, libvirt.ERR_OPERATION_FAILED) || hasCode(err, libvirt.ERR_INTERNAL_ERROR); broken && t.dropped.Load() {
		err = fmt.Errorf("%w (a stream to the target was closed; check the network, and the logs of sshd and QEMU there)", err)
	}
	if err != nil && !strings.Contains(t.mig, forIncoming) {
		err = fmt.Errorf("%w (the VM's name is too long for a migration socket path that AppArmor allows)", err)
	}
	return err
}

// close ends the tunnel, which cuts a migration that has not ended. It leaves
// no socket behind on either host, unless the target does not answer within
// limit, or not before ctx ends.
func (t *tunnel) close(ctx context.Context, limit time.Duration) {
	for _, l := range t.listeners {
		l.Close() // removes the socket
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !t.arrived {
		t.ssh.Run(ctx, bourne("rm -f "+ssh.Quote(t.mig)))
	}
	for _, r := range t.streams {
		r.Close()
	}
	t.cancel()
	if t.arrived && t.drained(ctx) && t.cause() == nil {
		t.keep()
		return
	}
	t.ssh.Close()
	t.wg.Wait()
}

// drained waits until the target has closed all channels, and reports whether it did so in time.
func (t *tunnel) drained(ctx context.Context) bool {
	_, err := wait.Call(ctx, func(context.Context) (struct{}, error) { t.wg.Wait(); return struct{}{}, nil })
	return err == nil
}
