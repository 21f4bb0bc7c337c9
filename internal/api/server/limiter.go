package server

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/wait"
)

// limits say how much of cmand its callers may take up.
type limits struct {
	all      int // connections
	reserved int // of them, for root
	user     int // of a user that is no administrator
	watchers int // of them, streams
	requests int // of them, requests that are being answered at a time
}

// reservedDescriptors are kept for what cmand does itself, fencing first.
const reservedDescriptors = 256

// defaultLimits is 512 connections and 64 for a user, or less where this process
// may have few descriptors.
func defaultLimits() limits {
	l := limits{all: 512, user: 64}
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil && files.Cur < 2*512+reservedDescriptors {
		l.all = max(32, (int(files.Cur)-reservedDescriptors)/2)
		l.user = min(l.user, l.all/4)
	}
	l.reserved, l.watchers, l.requests = l.all/4, max(1, l.user/4), max(1, l.user/16)
	return l
}

const (
	// maxRefusals is how many refusals are answered at a time; other callers
	// just lose their connection.
	maxRefusals = 32
	// refusalTimeout bounds the reading of a request that is refused, and the
	// answer.
	refusalTimeout = time.Second
	// logInterval is how often refusals of one user are logged.
	logInterval = time.Minute
)

// connLimiter accepts connections, of each user only so many. It is the listener
// of an http.Server.
type connLimiter struct {
	net.Listener
	limits   limits
	admin    func(*caller) bool // may take time: the system is asked for the numbers of groups
	log      *slog.Logger
	accepted chan net.Conn
	closed   chan struct{}
	close    sync.Once
	errs     chan error    // the end of the inner listener
	refusing chan struct{} // refusals under way

	mu      sync.Mutex
	open    int
	users   map[uint32]*userConns
	refused map[uint32]*refusalCount
}

// userConns counts the connections of one user.
type userConns struct {
	open, watching int
	slots          chan struct{} // requests being answered
}

// refusalCount counts refusals that were not logged yet.
type refusalCount struct {
	n    int
	said time.Time
}

// limitedConn is a connection that the limiter counts.
type limitedConn struct {
	net.Conn
	cred    *caller // nil: the kernel does not say
	once    sync.Once
	release func()
}

// Close closes the connection, and makes room for another one.
func (v *limitedConn) Close() error {
	err := v.Conn.Close()
	v.once.Do(v.release)
	return err
}

func newConnLimiter(l net.Listener, limits limits, admin func(*caller) bool, log *slog.Logger) *connLimiter {
	d := &connLimiter{Listener: l, limits: limits, admin: admin, log: log, accepted: make(chan net.Conn), closed: make(chan struct{}),
		errs: make(chan error, 1), refusing: make(chan struct{}, maxRefusals), users: map[uint32]*userConns{}, refused: map[uint32]*refusalCount{}}
	go d.receive()
	go d.report()
	return d
}

// Accept returns the next connection within the limits.
func (d *connLimiter) Accept() (net.Conn, error) {
	select {
	case c := <-d.accepted:
		return c, nil
	case err := <-d.errs:
		return nil, err
	case <-d.closed:
		return nil, net.ErrClosed
	}
}

// Close closes the inner listener too.
func (d *connLimiter) Close() error {
	d.close.Do(func() { close(d.closed) })
	return d.Listener.Close()
}

// receive accepts connections without waiting for any of them.
func (d *connLimiter) receive() {
	for {
		c, err := d.Listener.Accept()
		if err != nil {
			d.errs <- err
			return
		}
		cred := peer(c)
		if v := d.admit(c, cred, false); v != nil {
			d.handOver(v)
			continue
		}
		select {
		case d.refusing <- struct{}{}:
			go func() {
				defer func() { <-d.refusing }()
				d.refuse(c, cred)
			}()
		default:
			c.Close()
			d.countRefusal(uid(cred))
		}
	}
}

func (d *connLimiter) handOver(v *limitedConn) {
	select {
	case d.accepted <- v:
	case <-d.closed:
		v.Close()
	}
}

// uid is a peer's, or that of no login.
func uid(cred *caller) uint32 {
	if cred == nil {
		return nobodyLoggedIn
	}
	return cred.Uid
}

// admit counts a connection if that is within the limits; nil: it is not.
func (d *connLimiter) admit(c net.Conn, cred *caller, admin bool) *limitedConn {
	id := uid(cred)
	d.mu.Lock()
	defer d.mu.Unlock()
	u := d.users[id]
	if id != 0 && (u != nil && u.open >= d.limits.user && !admin || d.open >= d.limits.all-d.limits.reserved) || d.open >= d.limits.all {
		return nil
	}
	if u == nil {
		u = &userConns{slots: make(chan struct{}, d.limits.requests)}
		d.users[id] = u
	}
	u.open++
	d.open++
	return &limitedConn{Conn: c, cred: cred, release: func() { d.release(id) }}
}

func (d *connLimiter) release(id uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open--
	u := d.users[id]
	if u.open--; u.open == 0 {
		delete(d.users, id)
	}
}

// refuse tells a caller above the limits why, unless it is an administrator
// within the reserve.
func (d *connLimiter) refuse(c net.Conn, cred *caller) {
	id := uid(cred)
	if cred != nil && d.admin(cred) {
		if v := d.admit(c, cred, true); v != nil {
			d.handOver(v)
			return
		}
	}
	d.countRefusal(id)
	defer c.Close()
	c.SetDeadline(time.Now().Add(refusalTimeout))
	d.mu.Lock()
	all, his := d.open, 0
	if u := d.users[id]; u != nil {
		his = u.open
	}
	d.mu.Unlock()
	words := fmt.Sprintf("too many connections in total (%d)", all)
	if his >= d.limits.user {
		words = fmt.Sprintf("too many connections from user %s (%d)", userName(id), his)
	}
	ask := make([]byte, 0, 8<<10)
	for len(ask) < cap(ask) && !strings.Contains(string(ask), "\r\n\r\n") { // a client reads the answer only after its request
		n, err := c.Read(ask[len(ask):cap(ask)])
		if err != nil {
			return
		}
		ask = ask[:len(ask)+n]
	}
	text, _ := json.Marshal(&wire.Refusal{Code: wire.TooMany, Message: words}) // two texts
	fmt.Fprintf(c, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
		http.StatusServiceUnavailable, http.StatusText(http.StatusServiceUnavailable), len(text), text)
}

// countRefusal counts a refusal for the log.
func (d *connLimiter) countRefusal(id uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.refused[id] == nil {
		d.refused[id] = &refusalCount{}
	}
	d.refused[id].n++
}

// report logs the users that were refused, and how often, each once in a
// while.
func (d *connLimiter) report() {
	for {
		select {
		case <-d.closed:
			return
		case now := <-time.After(wait.Aligned(time.Second)):
			for id, n := range d.due(now) {
				d.log.Warn("too many connections: some were refused", "user", userName(id), "refused", n)
			}
		}
	}
}

func (d *connLimiter) due(now time.Time) map[uint32]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	due := map[uint32]int{}
	for id, r := range d.refused {
		switch {
		case now.Sub(r.said) < logInterval:
		case r.n == 0:
			delete(d.refused, id)
		default:
			due[id], r.n, r.said = r.n, 0, now
		}
	}
	return due
}

// acquire lets a request of an ordinary user be answered when it is its turn; the
// caller calls leave when it has been. Root does not wait, nor a request with
// a right above Look.
func (d *connLimiter) acquire(ctx context.Context, q route) (leave func(), err error) {
	cred, ok := ctx.Value(peerKey{}).(*caller)
	if !ok || cred.Uid == 0 || q.right > wire.Look {
		return func() {}, nil
	}
	d.mu.Lock()
	u := d.users[cred.Uid]
	if u == nil { // the user's last connection has gone
		d.mu.Unlock()
		return nil, context.Canceled
	}
	if q.path == wire.EventsPath {
		n := u.watching
		if n < d.limits.watchers {
			u.watching++
		}
		d.mu.Unlock()
		if n >= d.limits.watchers {
			return nil, &wire.Refusal{Code: wire.TooMany, Message: fmt.Sprintf("too many watchers for user %s (%d)", userName(cred.Uid), n)}
		}
		return func() {
			d.mu.Lock()
			defer d.mu.Unlock()
			u.watching--
		}, nil
	}
	d.mu.Unlock()
	select {
	case u.slots <- struct{}{}:
		return func() { <-u.slots }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
