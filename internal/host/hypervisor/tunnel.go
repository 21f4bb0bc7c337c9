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

// libvirtSockets are the paths on which libvirtd or the modular virtqemud may listen.
var libvirtSockets = []string{
	"/run/libvirt/libvirt-sock", "/run/libvirt/virtqemud-sock",
	"/var/run/libvirt/libvirt-sock", "/var/run/libvirt/virtqemud-sock",
}

// remote is an SSH connection to a node.
type remote interface {
	Dial(network, address string) (net.Conn, error) // network "unix" dials a socket on the remote node
	Run(ctx context.Context, command string) error  // runs command in the remote login shell
	Close() error
}

// acceptAgain is the delay before retrying after a failed Accept.
const acceptAgain = 100 * time.Millisecond

// tunnel carries one migration. It forwards two local UNIX sockets through SSH to sockets on the target.
// The tunnel runs inside this process, and ends with it.
type tunnel struct {
	ssh       remote
	keep      func()   // keeps the SSH connection open for the next migration
	streams   []remote // one SSH connection per parallel stream; empty for a single stream
	main      net.Conn // QEMU's main migration channel, the first connection to the socket `mig`
	arrived   bool     // the migration succeeded, so the target's QEMU has removed its socket
	libvirtd  string   // path of libvirtd's socket on the target
	virt      string   // local socket that leads to the target's libvirtd
	mig       string   // local socket that leads to the target's QEMU, at the same path there
	direct    endpoint // the destination of the memory; zero if it goes through SSH
	twoLinks  bool     // a second cluster link can replace the direct path
	listeners []net.Listener
	wg        sync.WaitGroup
	ctx       context.Context // canceled by tunnel.close
	cancel    context.CancelFunc
	sent      atomic.Uint64 // bytes sent to the target's QEMU
	dropped   atomic.Bool   // a forwarded connection closed while data was being sent

	mu    sync.Mutex
	fault error // the first error in the tunnel
}

// openTunnel connects to the target over SSH and listens on the two local sockets for a migration of the named
// VM. It also checks that the target has a libvirtd, and creates the directory in which the target's QEMU will
// listen. The context `after` is for cleanup that must run even if ctx has ended.
func (h *Host) openTunnel(ctx, after context.Context, to ssh.Destination, name string, streams int) (*tunnel, error) {
	if err := h.makeSocketDir(); err != nil {
		return nil, err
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

// firstSteps returns the setup steps for a new SSH connection: finding libvirtd and creating the socket
// directory.
func (t *tunnel) firstSteps(ctx context.Context, socketDir string) []func() error {
	return []func() error{
		func() (err error) { t.libvirtd, err = findLibvirtd(ctx, t.ssh); return err },
		func() error {
			if err := t.ssh.Run(ctx, ssh.Script(socketDirScript(socketDir))); err != nil {
				return fmt.Errorf("cannot create the migration socket directory: %w", err)
			}
			return nil
		}}
}

func (t *tunnel) listen() error {
	if err := t.forward(t.virt, t.libvirtd, rpcFilter{}); err != nil {
		return err
	}
	if err := t.forward(t.mig, t.mig, rpcFilter{}); err != nil || len(t.streams) == 0 {
		return err
	}
	return admitQEMU(t.mig)
}

// findLibvirtd returns the first of libvirtSockets that accepts a connection on the remote node.
func findLibvirtd(ctx context.Context, r remote) (string, error) {
	return wait.Call(ctx, func(context.Context) (path string, err error) {
		if fault := recovered(func() { path, err = firstSocket(r) }); fault != nil {
			return "", fault
		}
		return path, err
	})
}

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

// forward listens on path and forwards each connection to the target's socket at path `far`.
func (t *tunnel) forward(path, far string, f rpcFilter) error {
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
	t.begin(func() { t.accept(l, far, f) })
	return nil
}

// accept forwards connections until l is closed.
func (t *tunnel) accept(l net.Listener, far string, f rpcFilter) {
	for n := 0; ; {
		near, err := l.Accept()
		switch {
		case err == nil:
			t.carry(near, far, n, f)
			n++
			continue
		case errors.Is(err, net.ErrClosed):
			return
		}
		t.fail(fmt.Errorf("cannot accept a connection: %w", err)) // for example, no file descriptor is free
		if wait.Sleep(t.ctx, acceptAgain) != nil {
			return
		}
	}
}

// begin runs f in a goroutine that tunnel.close waits for.
func (t *tunnel) begin(f func()) {
	t.wg.Go(func() {
		if err := recovered(f); err != nil {
			t.fail(err)
		}
	})
}

// join copies data in both directions until both ends have closed. Each direction is closed separately, so
// that the end of one does not discard the last bytes of the other.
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

// pump copies src to dst and then closes the write side of dst. If the copy fails, it closes both
// connections, because the sender on src would otherwise block forever.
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

// cause returns the first error in the tunnel, or nil. libvirt itself sees only a closed connection.
func (t *tunnel) cause() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.fault
}

// explain adds the tunnel's own errors and hints to the error of a migration.
func (t *tunnel) explain(err error) error {
	if err != nil && t.cause() != nil {
		err = fmt.Errorf("%w (%w)", err, t.cause())
	} else if broken := hasCode(err, libvirt.ERR_OPERATION_FAILED) || hasCode(err, libvirt.ERR_INTERNAL_ERROR); broken && t.dropped.Load() {
		err = fmt.Errorf("%w (a stream to the target was closed; check the network, and the logs of sshd and QEMU there)", err)
	}
	if hasCode(err, libvirt.ERR_INTERNAL_ERROR) && strings.Contains(err.Error(), "migrate guest to the same host") {
		err = fmt.Errorf("%w (give each node its own host_uuid in /etc/libvirt/libvirtd.conf or virtqemud.conf)", err)
	}
	if err != nil && !strings.Contains(t.mig, forIncoming) {
		err = fmt.Errorf("%w (the VM's name is too long for a migration socket path that AppArmor allows)", err)
	}
	return err
}

// close closes the tunnel, which interrupts an unfinished migration. It removes the sockets on both hosts.
// The target's socket remains if the target does not respond before limit expires or ctx ends.
func (t *tunnel) close(ctx context.Context, limit time.Duration) {
	for _, l := range t.listeners {
		l.Close() // closing the listener removes its socket file
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !t.arrived {
		t.ssh.Run(ctx, ssh.Script("rm -f "+ssh.Quote(t.mig)))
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

// drained waits until the target has closed all forwarded connections, and reports whether it did so in time.
func (t *tunnel) drained(ctx context.Context) bool {
	_, err := wait.Call(ctx, func(context.Context) (struct{}, error) { t.wg.Wait(); return struct{}{}, nil })
	return err == nil
}
