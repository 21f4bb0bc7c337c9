package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"fangnetz/internal/sys/proc"
)

// connect opens the transport connection for SSH, either directly or through a proxy.
func (d *Dialer) connect(ctx context.Context, s sshOptions) (net.Conn, error) {
	switch {
	case s.proxy != "":
		shell := cmp.Or(os.Getenv("SHELL"), "/bin/sh")
		c, err := startProxy("ProxyCommand", exec.Command(shell, "-c", "exec "+s.proxy))
		if err == nil && s.fdpass {
			return c.(*proxyConn).passed(ctx)
		}
		return c, err
	case s.jump != "":
		return startProxy("ProxyJump", exec.Command(d.program(), d.jumpArgs(s)...))
	}
	dialer := net.Dialer{}
	if s.bind != "" {
		addr, err := net.ResolveTCPAddr(s.network, net.JoinHostPort(s.bind, "0"))
		if err != nil {
			return nil, fmt.Errorf("BindAddress: %w", err)
		}
		dialer.LocalAddr = addr
	} else if s.device != "" {
		return s.connectFromDevice(ctx)
	}
	c, err := dialer.DialContext(ctx, s.network, net.JoinHostPort(cmp.Or(s.via, s.host), s.port))
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return c, err
}

// connectFromDevice connects from an address of BindInterface.
func (s sshOptions) connectFromDevice(ctx context.Context) (net.Conn, error) {
	device, err := net.InterfaceByName(s.device)
	var addresses []net.Addr
	if err == nil {
		addresses, err = device.Addrs()
	}
	for _, a := range addresses {
		if own, ok := a.(*net.IPNet); ok {
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: own.IP}}
			c, failed := dialer.DialContext(ctx, s.network, net.JoinHostPort(s.host, s.port))
			if failed == nil {
				return c, nil
			}
			err = cmp.Or(err, failed)
		}
	}
	return nil, fmt.Errorf("BindInterface %s: %w", s.device, cmp.Or(err, errors.New("it has no address")))
}

// passed returns the connection that the proxy sends as a file descriptor, and closes p.
func (p *proxyConn) passed(ctx context.Context) (net.Conn, error) {
	defer p.Close()
	defer context.AfterFunc(ctx, func() { p.UnixConn.Close() })()
	control := make([]byte, syscall.CmsgSpace(4))
	_, n, _, _, _ := p.ReadMsgUnix(make([]byte, 1), control) // after an error, there is no message
	messages, _ := syscall.ParseSocketControlMessage(control[:n])
	for _, m := range messages {
		if fds, _ := syscall.ParseUnixRights(&m); len(fds) > 0 {
			f := os.NewFile(uintptr(fds[0]), p.what)
			defer f.Close()
			return net.FileConn(f)
		}
	}
	return nil, fmt.Errorf("ProxyCommand has passed no connection: %s", p.stderr)
}

// jumpArgs returns the arguments for an ssh process that forwards the connection through the last host of
// ProxyJump. That ssh reaches the last host through the preceding ones.
func (d *Dialer) jumpArgs(s sshOptions) []string {
	args := []string{"-T", "-o", "BatchMode=yes"}
	if d.File != "" {
		args = append(args, "-F", d.File)
	}
	last := s.jump
	if i := strings.LastIndexByte(last, ','); i >= 0 {
		args, last = append(args, "-J", last[:i]), last[i+1:]
	}
	if !strings.HasPrefix(last, "ssh://") {
		last = "ssh://" + last
	}
	return append(args, "-W", net.JoinHostPort(s.host, s.port), "--", last)
}

// proxyConn is a connection over the standard input and output of a proxy program. Closing it kills the
// program.
type proxyConn struct {
	*net.UnixConn
	what string // the ssh option that named the program: ProxyCommand or ProxyJump

	child  *proc.Process
	stderr oneLine
}

// oneLine formats a program's output for an error message.
type oneLine struct{ *proc.Buffer }

func (o oneLine) String() string {
	return strings.ReplaceAll(strings.TrimSpace(o.Buffer.String()), "\n", "; ")
}

func startProxy(what string, cmd *exec.Cmd) (net.Conn, error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	near, far := os.NewFile(uintptr(fds[0]), what), os.NewFile(uintptr(fds[1]), what)
	defer near.Close()
	defer far.Close()
	conn, err := net.FileConn(near)
	if err != nil {
		return nil, err
	}
	p := &proxyConn{UnixConn: conn.(*net.UnixConn), what: what, stderr: oneLine{proc.Head(1000)}}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = far, far, p.stderr
	if p.child, err = proc.Start(cmd); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return p, nil
}

func (p *proxyConn) Close() error {
	// Kill the proxy before closing the socket. Once the proxy has exited, its descendants cannot be found.
	killed := p.child.Kill()
	return errors.Join(p.UnixConn.Close(), killed)
}
