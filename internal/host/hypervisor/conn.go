package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"libvirt.org/go/libvirt"
)

const (
	maxCalls        = 32 // each holds a thread while libvirtd hangs
	maxMonitorCalls = 2  // each holds a worker of libvirtd while a QEMU hangs
	maxIdle         = 4  // connections kept for later calls
)

// limits are the times that libvirt, and what a migration runs through, get.
type limits struct {
	ask     time.Duration // for a question: what runs, in which state
	monitor time.Duration // for an optional question to QEMU
	storage time.Duration // for a system call on the files of a VM
	cleanup time.Duration // for libvirtd to notice the end of a QEMU
	again   time.Duration // from one question to the next
	button  time.Duration // between shutdown requests; some guests take a quick second press as a cancellation
	destroy time.Duration // for the end of a QEMU; libvirt itself gives up after some 25 s
	job     time.Duration // from one look at a migration to the next
	prepare time.Duration // for the target to prepare for a migration: with AppArmor that takes seconds, on a busy host a minute
	stall   time.Duration // a migration without progress for this long is aborted
	abort   time.Duration // from AbortJob to the end of the migration
	resolve time.Duration // to learn afterwards which node has the VM
	clean   time.Duration // to remove the target's socket
	leave   time.Duration // for all of the last three once the caller has given up
	login   time.Duration // for which an SSH connection waits for the next migration
}

var defaultLimits = limits{ask: 10 * time.Second, storage: 10 * time.Second, monitor: 2 * time.Second, cleanup: 2 * time.Second,
	again: 500 * time.Millisecond, button: 10 * time.Second, destroy: 60 * time.Second, job: 250 * time.Millisecond,
	prepare: 2 * time.Minute, stall: 30 * time.Second, abort: 60 * time.Second, resolve: 30 * time.Second, clean: 5 * time.Second, leave: 800 * time.Millisecond,
	login: 2 * time.Second}

// conn is what a host knows of one libvirtd. Its methods may be called from
// several goroutines at once.
//
// Each call has a connection to itself, without keepalive: libvirt's client
// before 10.3 crashes the process when a second thread wakes up the one that
// waits for an answer (CVE-2024-4418), be it for a call or to send a ping.
type conn struct {
	uri    string
	limits limits
	calls  chan struct{} // one slot for each libvirt call under way

	// reusesSlots frees the slot of a call when its caller gives up. It is for calls that hang
	// with their storage: the VMs of one file server must not take all slots.
	reusesSlots bool

	// state has its own call slots, for calls that also read files and can hang with the storage.
	state *conn
	// monitor has its own call slots, for questions that libvirtd passes on to QEMU.
	monitor *conn
	pidDir  string // where libvirtd keeps the PID files of its QEMUs; empty: unknown

	asked gate // by VM name, or "" for all VMs

	mu     sync.Mutex
	idle   []*link // open, and in no call
	closed bool
}

func newConn(uri string, l limits) *conn {
	state := &conn{uri: uri, limits: l, calls: make(chan struct{}, maxCalls), reusesSlots: true}
	monitor := &conn{uri: uri, limits: l, calls: make(chan struct{}, maxMonitorCalls)}
	c := &conn{uri: uri, limits: l, calls: make(chan struct{}, maxCalls), state: state, monitor: monitor}
	if uri == "qemu:///system" || uri == "qemu+unix:///system" {
		c.pidDir = statusDir
	}
	return c
}

// Close gives up the connections. Calls under way end by their own contexts;
// later ones fail.
func (c *conn) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.drop()
	if c.state != nil {
		c.state.Close()
		c.monitor.Close()
	}
}

// drop parts with the idle connections.
func (c *conn) drop() {
	c.mu.Lock()
	idle := c.idle
	c.idle = nil
	c.mu.Unlock()
	for _, l := range idle {
		go l.close()
	}
}

// link is one connection to libvirtd.
type link struct {
	*libvirt.Connect
	events int // callback id; -1: none
}

// close closes the connection. A callback holds a reference to it, so it has
// to go first. Both ask libvirtd, which may hang.
func (l *link) close() {
	if l.events >= 0 {
		l.DomainEventDeregister(l.events)
	}
	l.Close()
}

// startEvents starts libvirt's event loop, of which a process has one. It
// must run before the first connection is opened, for lifecycle events and to
// notice the end of a libvirtd, and it never ends.
var startEvents = sync.OnceValue(func() error {
	if err := libvirt.EventRegisterDefaultImpl(); err != nil {
		return err
	}
	go func() {
		for libvirt.EventRunDefaultImpl() == nil {
		}
	}()
	return nil
})

// answer is what came of a call.
type answer[T any] struct {
	v   T
	err error
}

// do runs f with a connection to libvirtd, for at most limit (0: as long as ctx lives).
// libvirt's calls cannot be interrupted: one that hangs is left behind, and may still
// take effect. f gets the limited context, and must look at it before each call that
// changes something: what was given up must not be begun later.
//
// The error is an unanswered when libvirtd's answer is unknown.
func do[T any](ctx context.Context, c *conn, limit time.Duration, f func(context.Context, *link) (T, error)) (T, error) {
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
		defer cancel()
	}
	returned, err := begin(ctx, c, f)
	if err != nil {
		var none T
		return none, err
	}
	return await(ctx, c, returned)
}

// await waits for a call's answer, for as long as ctx lives.
func await[T any](ctx context.Context, c *conn, returned <-chan answer[T]) (v T, err error) {
	select {
	case a := <-returned:
		return a.v, a.err
	case <-ctx.Done():
		return v, c.timeoutError(ctx)
	}
}

// query is do for a question about the machine called name, or about all when that is
// empty. The next one waits until it has really returned: libvirtd holds a machine locked
// that it starts from a disk that hangs, and the questions about it would take all calls.
func query[T any](ctx context.Context, c *conn, name string, f func(context.Context, *link) (T, error)) (v T, err error) {
	return queryWithin(ctx, c, c.limits.ask, name, f)
}

// queryWithin is query with another timeout.
func queryWithin[T any](ctx context.Context, c *conn, limit time.Duration, name string, f func(context.Context, *link) (T, error)) (v T, err error) {
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	end, err := c.asked.enter(ctx, name, limit)
	switch {
	case err != nil && ctx.Err() != nil:
		return v, c.timeoutError(ctx)
	case err != nil:
		return v, c.notResponding(err)
	}
	returned, err := begin(ctx, c, f)
	if err != nil {
		end()
		return v, err
	}
	answered := make(chan answer[T], 1)
	go func() {
		a := <-returned
		end()
		answered <- a
	}()
	return await(ctx, c, answered)
}

// begin is do that does not wait for f: its answer comes when the call has
// really returned.
func begin[T any](ctx context.Context, c *conn, f func(context.Context, *link) (T, error)) (<-chan answer[T], error) {
	select {
	case c.calls <- struct{}{}:
	case <-ctx.Done():
		return nil, c.timeoutError(ctx)
	}
	returned := make(chan answer[T], 1)
	go func() {
		release := sync.OnceFunc(func() { <-c.calls })
		defer release()
		if c.reusesSlots {
			defer context.AfterFunc(ctx, release)()
		}
		var a answer[T]
		if err := recovered(func() { a.v, a.err = use(ctx, c, f) }); err != nil {
			a.err = err
		}
		returned <- a
	}()
	return returned, nil
}

// use runs f with a connection of its own.
func use[T any](ctx context.Context, c *conn, f func(context.Context, *link) (T, error)) (v T, err error) {
	l, err := c.take()
	if err != nil {
		return v, unanswered{fmt.Errorf("cannot connect to libvirtd at %s: %w", c.uri, unwrapLibvirt(err))}
	}
	defer c.put(l)
	if err := ctx.Err(); err != nil {
		return v, err
	}
	v, err = f(ctx, l)
	if _, ok := err.(libvirt.Error); ok && !l.lives() {
		return v, unanswered{fmt.Errorf("lost the connection to libvirtd at %s: %w", c.uri, unwrapLibvirt(err))}
	}
	return v, unwrapLibvirt(err)
}

// recovered runs f and turns a panic into an error: a bug in what is
// done with one machine must not end the process, and with it the node.
func recovered(f func()) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("internal error in cmand: %v\n%s", p, debug.Stack())
		}
	}()
	f()
	return nil
}

// unanswered is an error that leaves open what libvirtd would have said, and
// whether it has done what it was told.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

func isUnanswered(err error) bool {
	_, ok := errors.AsType[unanswered](err)
	return ok
}

// timeoutError is the error of a caller whose context has ended.
func (c *conn) timeoutError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("stopped waiting for libvirtd at %s: %w", c.uri, context.Cause(ctx))
	}
	return c.notResponding(context.Cause(ctx))
}

func (c *conn) notResponding(cause error) error {
	return unanswered{fmt.Errorf("libvirtd at %s is not responding: %w", c.uri, cause)}
}

// take returns an idle connection, a new one when there is none.
func (c *conn) take() (*link, error) {
	for {
		c.mu.Lock()
		if c.closed {
			c.mu.Unlock()
			return nil, errors.New("closed")
		}
		n := len(c.idle)
		if n == 0 {
			c.mu.Unlock()
			break
		}
		l := c.idle[n-1]
		c.idle = c.idle[:n-1]
		c.mu.Unlock()
		if l.lives() {
			return l, nil
		}
		l.close()
	}
	if err := startEvents(); err != nil {
		return nil, err
	}
	conn, err := libvirt.NewConnect(c.uri)
	if err != nil {
		return nil, err
	}
	return &link{Connect: conn, events: -1}, nil
}

// put ends a use of l, which may serve another call.
func (c *conn) put(l *link) {
	keep := l.lives()
	c.mu.Lock()
	keep = keep && !c.closed && len(c.idle) < maxIdle
	if keep {
		c.idle = append(c.idle, l)
	}
	c.mu.Unlock()
	if !keep {
		l.close()
	}
}

// lives reports whether the connection is open. It does not ask libvirtd.
func (l *link) lives() bool {
	alive, err := l.IsAlive()
	return err == nil && alive
}

// unwrapLibvirt turns libvirt's error into one that prints as virsh prints it.
func unwrapLibvirt(err error) error {
	if v, ok := err.(libvirt.Error); ok {
		return fault{v.Code, v.Message}
	}
	return err
}

// fault is an error that libvirt reported.
type fault struct {
	code    libvirt.ErrorNumber
	message string
}

func (f fault) Error() string { return f.message }
