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

// Client sends requests to cmand. Each request uses its own connection. If cmand refuses a request, the
// error is a *[Refusal]. Other errors wrap the system error; see [Absent].
type Client struct {
	dial    func(ctx context.Context) (net.Conn, error)
	browser string // the browser's address, set by For; empty if there is none
}

// Absent reports whether a client's error means that cmand is not running: its socket is missing, or nothing listens.
func Absent(err error) bool {
	return errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED)
}

// New returns a client for the socket at path. An empty path means $CMAND_SOCKET, or [Socket] if that is
// not set.
func New(path string) *Client {
	path = cmp.Or(path, os.Getenv("CMAND_SOCKET"), Socket)
	return Over(func(ctx context.Context) (net.Conn, error) { return dial(ctx, path) })
}

// Over returns a client that connects through the given dialer, for example to the cmand of another node.
func Over(dial func(ctx context.Context) (net.Conn, error)) *Client { return &Client{dial: dial} }

// For sets the address of the browser on whose behalf the requests are made, and returns c. The history
// shows the address next to the user name.
func (c *Client) For(address string) *Client {
	c.browser = address
	return c
}

// dialTime is the timeout for connecting to cmand.
const dialTime = 5 * time.Second

// dial connects to the socket. It retries while the listen queue is full, because a non-blocking
// connect(2) on a UNIX socket fails instead of waiting.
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

// Status returns the status that clustat shows. It times out after 10 seconds (docs/dev/rhcs/clustat.md, "Messages").
func (c *Client) Status(ctx context.Context) (cluster.Status, error) {
	return askWithin[cluster.Status](ctx, c, queryTime, "GET", StatusPath, nil)
}

// Membership returns the members and votes that cman_tool shows. It times out after 10 seconds.
func (c *Client) Membership(ctx context.Context) (cluster.VoteTable, error) {
	return askWithin[cluster.VoteTable](ctx, c, queryTime, "GET", MemberPath, nil)
}

// History returns the past operations on a service, oldest first. An empty name means all services. It
// times out after 10 seconds.
func (c *Client) History(ctx context.Context, service string) ([]cluster.Entry, error) {
	return askWithin[[]cluster.Entry](ctx, c, queryTime, "GET", PastPath+"?"+url.Values{"service": {service}}.Encode(), nil)
}

// Candidates returns each node's eligibility to run a service, keyed by service name. An empty name
// means all services. It times out after 10 seconds.
func (c *Client) Candidates(ctx context.Context, service string) (map[string][]cluster.Candidate, error) {
	return askWithin[map[string][]cluster.Candidate](ctx, c, queryTime, "GET", SuitsPath+"?"+url.Values{"service": {service}}.Encode(), nil)
}

// Counters returns cmand's statistics since it started. It times out after 10 seconds.
func (c *Client) Counters(ctx context.Context) (cluster.Counters, error) {
	return askWithin[cluster.Counters](ctx, c, queryTime, "GET", CountersPath, nil)
}

// Act requests an action and waits for it to finish, with no timeout. A caller without permission gets
// [cluster.Denied] as the result, not as an error.
func (c *Client) Act(ctx context.Context, a Action) (Answer, error) {
	answer, err := ask[Answer](ctx, c, "POST", ActPath, a)
	if errors.Is(err, &Refusal{Code: Denied}) {
		return Answer{Result: cluster.Denied}, nil
	}
	return answer, err
}

// AbortMigration asks cmand to abort the migration of a VM. It does not wait until the migration has
// stopped.
func (c *Client) AbortMigration(ctx context.Context, service string) error {
	return c.post(ctx, AbortPath, ServiceRequest{service})
}

// Update asks cmand to activate a new cluster.conf. `file` is the name to show in error messages.
func (c *Client) Update(ctx context.Context, file string, text []byte) (UpdateAnswer, error) {
	return c.UpdateFrom(ctx, "", file, text)
}

// UpdateFrom is Update for a text whose base may be known. `base` is that version's number, or the SHA-256 of its text.
func (c *Client) UpdateFrom(ctx context.Context, base, file string, text []byte) (UpdateAnswer, error) {
	if len(text) > MaxConfig {
		return UpdateAnswer{}, &Refusal{BadRequest, fmt.Sprintf("%s is larger than %d bytes", file, MaxConfig)}
	}
	query := url.Values{"file": {file}}
	if base != "" {
		query.Set("base", base)
	}
	return ask[UpdateAnswer](ctx, c, "PUT", ConfigPath+"?"+query.Encode(), text)
}

// AckFence confirms to cmand that node is down, so that it counts as fenced.
func (c *Client) AckFence(ctx context.Context, node string) error {
	_, err := ask[struct{}](ctx, c, "POST", AckPath, NodeRequest{node})
	return err
}

// queryTime is the timeout for requests that cmand answers from its own state.
const queryTime = 10 * time.Second

// DryRun asks what an action would do.
func (c *Client) DryRun(ctx context.Context, a Action) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, DryRunTime)
	defer cancel()
	a.DryRun = true
	return c.Act(ctx, a)
}

// DryRunTime is the timeout for a dry run. It outlasts the readiness checks that cmand runs one after the other.
const DryRunTime = time.Minute

// askWithin is like `ask`, but with a timeout.
func askWithin[T any](ctx context.Context, c *Client, limit time.Duration, method, path string, body any) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return ask[T](ctx, c, method, path, body)
}

// ask sends a request and decodes the response as a T. A []byte body is sent verbatim, and any other
// body as JSON.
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

// SystemError returns the C library's message for the errno in err, as the RHCS commands print it (`No
// such file or directory`). A network timeout counts as ETIMEDOUT, and a premature EOF as ECONNRESET.
// For any other error, it returns err.Error().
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
