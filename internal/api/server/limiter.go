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

// limits caps the resources that callers may use in cmand.
type limits struct {
	all      int // connections in total
	reserved int // number of connections, out of the total, that only root may use
	user     int // connections per user who has only read-only permission
	watchers int // event streams per user other than root
	requests int // read-only requests served concurrently per user other than root
}

// reservedDescriptors is the number of file descriptors kept for cmand's own work, above all fencing.
const reservedDescriptors = 256

// defaultLimits allows 512 connections in total and 64 per user, or fewer if the process has a low file
// descriptor limit.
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
	// maxRefusals is the maximum number of over-limit connections that are sent an error response at the same
	// time. Further connections are closed without a response.
	maxRefusals = 32
	// refusalTimeout is the time allowed for reading a refused request and writing the response.
	refusalTimeout = time.Second
	// logInterval is the minimum time between log messages about one user's refusals.
	logInterval = time.Minute
)

// connLimiter is the http.Server's listener. It limits the number of connections, per user and in total.
type connLimiter struct {
	net.Listener
	limits   limits
	admin    func(*caller) bool // reports whether a caller has more than read-only permission; may block on a group lookup
	log      *slog.Logger
	accepted chan net.Conn
	closed   chan struct{}
	close    sync.Once
	errs     chan error    // receives the inner listener's final error
	refusing chan struct{} // semaphore for refusals in progress

	mu      sync.Mutex
	open    int
	users   map[uint32]*userConns
	refused map[uint32]*refusalCount
}

// userConns counts the connections of one user.
type userConns struct {
	open, watching int
	slots          chan struct{} // semaphore for requests being served
}

// refusalCount counts a user's refusals that have not been logged yet. `said` is the time of the last log
// message.
type refusalCount struct {
	n      int
	logged time.Time
}

// limitedConn is a connection that the limiter counts.
type limitedConn struct {
	net.Conn
	cred    *caller // nil if the kernel provides no credentials
	once    sync.Once
	release func()
}

// Close closes the connection and removes it from the limiter's counts.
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

// Close stops the limiter and closes the listener that it wraps.
func (d *connLimiter) Close() error {
	d.close.Do(func() { close(d.closed) })
	return d.Listener.Close()
}

// receive accepts connections in a loop. It refuses excess connections in separate goroutines, so that a
// slow client cannot block it.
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

// uid returns the peer's user ID, or nobodyLoggedIn if its credentials are unknown.
func uid(cred *caller) uint32 {
	if cred == nil {
		return nobodyLoggedIn
	}
	return cred.Uid
}

// admit counts a connection and returns it wrapped. It returns nil if that would exceed a limit.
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

// refuse sends an error response to a caller that is over a limit. A caller with more than read-only
// permission is exempt from the per-user limit, and is admitted instead if the total allows it.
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
	message := fmt.Sprintf("too many connections in total (%d)", all)
	if his >= d.limits.user {
		message = fmt.Sprintf("too many connections from user %s (%d)", userName(id), his)
	}
	ask := make([]byte, 0, 8<<10)
	// Read the request first, because a client reads the response only after sending it.
	for len(ask) < cap(ask) && !strings.Contains(string(ask), "\r\n\r\n") {
		n, err := c.Read(ask[len(ask):cap(ask)])
		if err != nil {
			return
		}
		ask = ask[:len(ask)+n]
	}
	text, _ := json.Marshal(&wire.Refusal{Code: wire.TooMany, Message: message}) // encoding two strings cannot fail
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

// report logs how often each user was refused, at most once per logInterval and user.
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
		case now.Sub(r.logged) < logInterval:
		case r.n == 0:
			delete(d.refused, id)
		default:
			due[id], r.n, r.logged = r.n, 0, now
		}
	}
	return due
}

// acquire waits until the user has a free request slot. The caller must call the returned function after
// serving the request. Requests from root, and requests that need more than read-only permission (wire.Inspect),
// do not wait. An event stream over the user's limit is refused at once.
func (d *connLimiter) acquire(ctx context.Context, q route) (leave func(), err error) {
	cred, ok := ctx.Value(peerKey{}).(*caller)
	if !ok || cred.Uid == 0 || q.permission > wire.Inspect {
		return func() {}, nil
	}
	d.mu.Lock()
	u := d.users[cred.Uid]
	if u == nil { // the user's last connection has been closed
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
