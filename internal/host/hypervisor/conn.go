package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
)

const (
	maxCalls        = 32 // concurrent calls; each holds a thread while libvirtd hangs
	maxMonitorCalls = 2  // concurrent QEMU queries; each holds a libvirtd worker while QEMU hangs
	maxAgentCalls   = 4  // concurrent pings; each holds a libvirtd worker while its guest is silent
	maxIdle         = 4  // connections kept for later calls
)

// limits holds the timeouts and intervals for libvirt calls and migrations.
type limits struct {
	ask     time.Duration // timeout for a simple query, such as a VM's state
	monitor time.Duration // timeout for an optional query to QEMU
	storage time.Duration // timeout for a system call on the files of a VM
	cleanup time.Duration // time for libvirtd to notice that a QEMU has exited
	again   time.Duration // interval between repeated queries
	button  time.Duration // interval between shutdown requests; a quick repeat makes some guests cancel
	writing time.Duration // longest shutdown of a guest that keeps writing
	destroy time.Duration // timeout for killing a QEMU; libvirt's own is about 25 s
	start   time.Duration // default timeout of a start, as in the RHCS vm agent
	perGiB  time.Duration // time that the host may need to allocate or to free one GiB of a guest's memory
	job     time.Duration // interval between polls of a migration
	prepare time.Duration // timeout until a migration's first byte; the target needs seconds with AppArmor, a minute if busy
	stall   time.Duration // a migration without progress for this long is aborted
	abort   time.Duration // timeout from AbortJob to the end of the migration
	resolve time.Duration // timeout for determining which node has the VM after a migration
	clean   time.Duration // timeout for removing the migration tunnel's socket on the target
	leave   time.Duration // time left for abort, resolve and clean together once the caller has canceled
	login   time.Duration // how long an idle SSH connection is kept for the next migration
}

var defaultLimits = limits{ask: 10 * time.Second, storage: 10 * time.Second, monitor: 2 * time.Second, cleanup: 2 * time.Second,
	again: 500 * time.Millisecond, button: 10 * time.Second, destroy: 60 * time.Second, job: 250 * time.Millisecond,
	prepare: 2 * time.Minute, stall: 30 * time.Second, abort: 60 * time.Second, resolve: 30 * time.Second, clean: 5 * time.Second, leave: 800 * time.Millisecond,
	login: 2 * time.Second, start: 300 * time.Second, perGiB: time.Second, writing: cluster.LongestShutdown}

// forMemory returns the time by which a start or an exit of QEMU may grow with the guest's memory.
func (l limits) forMemory(size cluster.MiB) time.Duration { return time.Duration(size>>10) * l.perGiB }

// conn is the connection pool for one libvirtd. Its methods are safe for concurrent use.
//
// Each call gets a connection of its own, without keepalive. libvirt's client before 10.3 crashes the
// process when a second thread, making a call or sending a ping, wakes up a thread that is waiting for a
// reply (CVE-2024-4418).
type conn struct {
	uri    string
	limits limits
	calls  chan struct{} // semaphore with one slot for each libvirt call in progress

	// reusesSlots frees a call's slot as soon as its context ends. It is set for calls that can hang on
	// storage, so that the VMs on one hung file server cannot take all slots.
	reusesSlots bool

	// state is a separate pool with its own call slots, for calls that read a VM's files and can therefore
	// hang when the storage does.
	state *conn
	// monitor is a separate pool with its own call slots, for queries that libvirtd passes on to QEMU.
	monitor *conn
	// agent is a separate pool for the pings of guest agents.
	agent  *conn
	pidDir string // directory of the QEMU PID files; empty if unknown

	asked gate // allows one query at a time per VM name; the key "" is for lists of all VMs

	mu     sync.Mutex
	idle   []*link // open connections that no call is using
	closed bool
}

func newConn(uri string, l limits) *conn {
	state := &conn{uri: uri, limits: l, calls: make(chan struct{}, maxCalls), reusesSlots: true}
	monitor := &conn{uri: uri, limits: l, calls: make(chan struct{}, maxMonitorCalls)}
	c := &conn{uri: uri, limits: l, calls: make(chan struct{}, maxCalls), state: state, monitor: monitor}
	c.agent = &conn{uri: uri, limits: l, calls: make(chan struct{}, maxAgentCalls)}
	c.pidDir = pidDirOf(uri)
	return c
}

func pidDirOf(uri string) string {
	if uri == "qemu:///system" || uri == "qemu+unix:///system" {
		return statusDir
	}
	return ""
}

// Close closes the connections. Calls in progress continue until their contexts end. Later calls fail.
func (c *conn) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.drop()
	if c.state != nil {
		c.state.Close()
		c.monitor.Close()
		c.agent.Close()
	}
}

// drop closes the idle connections in the background.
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
	events []int // IDs of the registered callbacks

	forwarded bool // see link.secondary
}

// close closes the connection. It deregisters the callbacks first, because each holds a reference
// to the connection. Both steps call libvirtd and may hang.
func (l *link) close() {
	for _, id := range l.events {
		l.DomainEventDeregister(id)
	}
	l.Close()
}

// startEvents starts libvirt's process-wide event loop, which runs forever. The loop must be running
// before the first connection is opened. It delivers lifecycle events and detects when libvirtd exits.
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

// answer is the result of a call.
type answer[T any] struct {
	v   T
	err error
}

// do runs f with a connection to libvirtd. It waits until ctx ends or limit expires; 0 means no limit.
// libvirt calls cannot be interrupted, so a call that hangs is abandoned and may still take effect. f
// receives the context with the limit applied. f must check that context before each call that changes
// something, so that an abandoned operation does not begin later.
//
// After a timeout or a connection failure, the error has the type `unanswered` (see isUnanswered). After
// ctx is canceled it does not, although libvirtd's reply is unknown then too.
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

// await waits for the result of a call until ctx ends.
func await[T any](ctx context.Context, c *conn, returned <-chan answer[T]) (v T, err error) {
	select {
	case a := <-returned:
		return a.v, a.err
	case <-ctx.Done():
		return v, c.timeoutError(ctx)
	}
}

// query is like `do`, for a read-only request about the named VM, or about all VMs if name is empty. The next
// query for the same name waits until this libvirt call has returned, even if the call was abandoned.
// libvirtd keeps a VM locked while starting it from a hung disk, and queries about that VM would otherwise
// take all call slots.
func query[T any](ctx context.Context, c *conn, name string, f func(context.Context, *link) (T, error)) (v T, err error) {
	return queryWithin(ctx, c, c.limits.ask, name, f)
}

// queryWithin is like query, with the given timeout.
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

// begin is like `do`, but does not wait for f. The channel receives the result when f returns, even if ctx
// has ended before that.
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

// recovered runs f and converts a panic into an error. A bug in the handling of one VM must not crash
// cmand and take the node down with it.
func recovered(f func()) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("internal error in cmand: %v\n%s", p, debug.Stack())
		}
	}()
	f()
	return nil
}

// unanswered is the error for a request that got no reply from libvirtd. The request may or may not have
// been executed.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

func isUnanswered(err error) bool {
	_, ok := errors.AsType[unanswered](err)
	return ok
}

// timeoutError returns the error for a call whose context has ended.
func (c *conn) timeoutError(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("stopped waiting for libvirtd at %s: %w", c.uri, context.Cause(ctx))
	}
	return c.notResponding(context.Cause(ctx))
}

func (c *conn) notResponding(cause error) error {
	return unanswered{fmt.Errorf("libvirtd at %s is not responding: %w", c.uri, cause)}
}

// take returns an idle connection, or opens a new one if there is none.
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
	return &link{Connect: conn}, nil
}

// put returns l to the pool, or closes it if it is broken or not needed.
func (c *conn) put(l *link) {
	keep := l.lives() && !l.forwarded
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

// unwrapLibvirt converts a libvirt error to the type fault, which prints the same text as virsh.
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
