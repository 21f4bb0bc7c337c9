package hypervisor

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

const (
	peerIdleTime  = 30 * time.Second // how long an unused SSH connection is kept
	peerReuseTime = time.Second      // how long a kept connection may take to show that it still works
)

// Peers connects to a UNIX socket on other nodes through SSH. It shares no connection with migrations, so that a
// viewer cannot slow one down.
type Peers struct {
	Host   *Host
	Socket string
	logins logins
}

// Dial connects to the socket on a node, with the SSH settings with which vm migrates there.
func (p *Peers) Dial(ctx context.Context, vm *conf.VM, node string) (net.Conn, error) {
	to, err := target(vm, node)
	if err != nil {
		return nil, err
	}
	if kept := p.logins.take(to); kept != nil {
		if c, err := p.open(ctx, to, kept, peerReuseTime); err == nil {
			return c, nil
		}
	}
	r, err := p.Host.dial(ctx, to)
	if err != nil {
		return nil, err
	}
	return p.open(ctx, to, r, p.Host.limits.ask)
}

// open connects to the socket through r, and closes r if that fails.
func (p *Peers) open(ctx context.Context, to ssh.Destination, r remote, limit time.Duration) (net.Conn, error) {
	limited, cancel := withLimit(ctx, limit)
	defer cancel()
	c, err := wait.Call(limited, func(context.Context) (net.Conn, error) { return r.Dial("unix", p.Socket) })
	if err != nil {
		r.Close()
		return nil, fmt.Errorf("cannot connect to %s on %s: %w", p.Socket, to.Host, err)
	}
	// Closing only the channel would not interrupt a read from a dead node.
	stop := context.AfterFunc(ctx, func() { r.Close() })
	return peerConn{c, sync.OnceValue(func() error {
		err := c.Close()
		if ctx.Err() == nil && stop() {
			p.logins.keep(to, r, peerIdleTime)
		}
		return err
	})}, nil
}

// peerConn is an SSH channel whose connection is reused after Close, unless the context of Dial has ended.
type peerConn struct {
	net.Conn
	release func() error
}

func (c peerConn) Close() error { return c.release() }
