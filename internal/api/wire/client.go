package wire

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Client asks the cmand of this node. Each request has its own connection. An
// error is a *[Refusal] when cmand answered with one; else it wraps the
// system's error; see [Absent].
type Client struct {
	dial    func(ctx context.Context) (net.Conn, error)
	browser string // address; empty: there is none
}

// Absent reports whether a client's error means that cmand is not running: its socket is missing, or nothing listens.
func Absent(err error) bool {
	return errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED)
}

// New returns a client of the socket at path; empty: $CMAND_SOCKET, or [Socket].
func New(path string) *Client {
	path = cmp.Or(path, os.Getenv("CMAND_SOCKET"), Socket)
	return Over(func(ctx context.Context) (net.Conn, error) { return dial(ctx, path) })
}

// Over returns a client of the cmand that dial connects to, such as another node's.
func Over(dial func(ctx context.Context) (net.Conn, error)) *Client { return &Client{dial: dial} }

// For notes the address of the browser that the requests are made for; the history
// shows it beside the user.
func (c *Client) For(address string) *Client {
	c.browser = address
	return c
}

// dialTime bounds the way to cmand.
const dialTime = 5 * time.Second

// dial connects to the socket. While others crowd its queue it tries again: for a
// UNIX socket connect(2) does not wait.
func dial(ctx context.Context, path string) (net.Conn, error) {
	for end := time.Now().Add(dialTime); ; {
		c, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path, Net: "unix"})
		switch {
		case err == nil:
			return c, nil
		case !errors.Is(err, syscall.EAGAIN) || time.Now().After(end):
			return nil, err
		}
		if wait.Sleep(ctx, 10*time.Millisecond) != nil {
			return nil, err
		}
	}
}

// Status asks for what clustat shows. It waits 10 seconds at most (clustat,
// "Messages").
func (c *Client) Status(ctx context.Context) (cluster.Status, error) {
	return askWithin[cluster.Status](ctx, c, queryTime, "GET", StatusPath, nil)
}

// Membership asks for what cman_tool shows. It waits 10 seconds at most.
func (c *Client) Membership(ctx context.Context) (cluster.VoteTable, error) {
	return askWithin[cluster.VoteTable](ctx, c, queryTime, "GET", MemberPath, nil)
}

// History asks for what was done with a service, or with all when it is empty,
// the oldest first. It waits 10 seconds at most.
func (c *Client) History(ctx context.Context, service string) ([]cluster.Entry, error) {
	return askWithin[[]cluster.Entry](ctx, c, queryTime, "GET", PastPath+"?"+url.Values{"service": {service}}.Encode(), nil)
}

// Candidates asks how well each node suits a service, or all when it is empty. It waits
// 10 seconds at most.
func (c *Client) Candidates(ctx context.Context, service string) (map[string][]cluster.Candidate, error) {
	return askWithin[map[string][]cluster.Candidate](ctx, c, queryTime, "GET", SuitsPath+"?"+url.Values{"service": {service}}.Encode(), nil)
}

// Counters asks for what cmand has counted since it started. It waits 10 seconds at most.
func (c *Client) Counters(ctx context.Context) (cluster.Counters, error) {
	return askWithin[cluster.Counters](ctx, c, queryTime, "GET", CountersPath, nil)
}

// Act has a carried out and waits for its end, without limit. A caller who may
// not act gets [cluster.Denied] as the result, not an error.
func (c *Client) Act(ctx context.Context, a Action) (Answer, error) {
	answer, err := ask[Answer](ctx, c, "POST", ActPath, a)
	if errors.Is(err, &Refusal{Code: Denied}) {
		return Answer{Result: cluster.Denied}, nil
	}
	return answer, err
}

// AbortMigration has the migration of a machine given up; it does not wait for its end.
func (c *Client) AbortMigration(ctx context.Context, service string) error {
	return c.post(ctx, AbortPath, ServiceRequest{service})
}

// Update sends the text of a new cluster.conf, named file in its faults.
func (c *Client) Update(ctx context.Context, file string, text []byte) (UpdateAnswer, error) {
	if len(text) > MaxConfig {
		return UpdateAnswer{}, &Refusal{BadRequest, fmt.Sprintf("%s is larger than %d bytes", file, MaxConfig)}
	}
	return ask[UpdateAnswer](ctx, c, "PUT", ConfigPath+"?"+url.Values{"file": {file}}.Encode(), text)
}

// AckFence tells cmand that node is down for certain.
func (c *Client) AckFence(ctx context.Context, node string) error {
	_, err := ask[struct{}](ctx, c, "POST", AckPath, NodeRequest{node})
	return err
}

// queryTime limits a request that cmand answers from its own state.
const queryTime = 10 * time.Second

// askWithin is ask with a timeout.
func askWithin[T any](ctx context.Context, c *Client, limit time.Duration, method, path string, body any) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return ask[T](ctx, c, method, path, body)
}

// ask sends body, verbatim when it is bytes, else as JSON, and reads a T.
func ask[T any](ctx context.Context, c *Client, method, path string, body any) (T, error) {
	var answer T
	var data []byte
	switch b := body.(type) {
	case nil:
	case []byte:
		data = b
	default:
		var err error
		if data, err = json.Marshal(b); err != nil {
			return answer, err
		}
	}
	reply, err := c.send(ctx, method, path, data)
	if err != nil {
		return answer, err
	}
	defer reply.close()
	if err := reply.refusal(); err != nil {
		return answer, err
	}
	if err := json.NewDecoder(reply).Decode(&answer); err != nil {
		return *new(T), fmt.Errorf("cannot read the response from cmand: %w", err)
	}
	return answer, nil
}

// SystemError gives the C library's words for the system error in err, as the
// original commands print them (`No such file or directory`); a connection
// that ended too early was reset. Without one, err's own words.
func SystemError(err error) string {
	errno, ok := errors.AsType[syscall.Errno](err)
	if t, isNet := errors.AsType[net.Error](err); !ok && isNet && t.Timeout() {
		errno, ok = syscall.ETIMEDOUT, true
	}
	if !ok && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		errno, ok = syscall.ECONNRESET, true
	}
	if !ok {
		return err.Error()
	}
	text := errno.Error()
	return strings.ToUpper(text[:1]) + text[1:]
}
