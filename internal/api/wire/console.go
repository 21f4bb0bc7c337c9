package wire

import (
	"context"
	"io"
	"math"
	"net/url"
)

// The request paths of a [ConsoleBackend].
const (
	ConsolePath = "/v1/console"
	ViewersPath = "/v1/console/viewers"
)

// ConsoleRequest names the console of a VM.
type ConsoleRequest struct {
	Service string
	// For is the user, as USER@NODE, for whom another cmand relays the request. Such a request is not relayed again.
	For string
	// Permission is the caller's level. The server sets it.
	Permission Permission
}

func (q ConsoleRequest) query() string {
	return "?" + url.Values{"service": {q.Service}, "for": {q.For}}.Encode()
}

// Viewers describes the open connections to a console.
type Viewers struct {
	Users  []string `json:"users"`            // as in the history, one for each connection, oldest first
	Keymap string   `json:"keymap,omitempty"` // the keyboard layout that the VM's definition imposes on them
}

// ConsoleBackend is a [Backend] that connects to the displays of VMs.
type ConsoleBackend interface {
	// ConsolePermission returns the level that cluster.conf requires for a console.
	ConsolePermission(ctx context.Context) Permission
	// Console returns a VNC stream, which ends with ctx.
	Console(ctx context.Context, q ConsoleRequest) (io.ReadWriteCloser, error)
	Viewers(ctx context.Context, q ConsoleRequest) (Viewers, error)
}

// Console returns a VNC stream (RFC 6143) to the display of a VM. It ends with ctx, or when the VM stops or moves.
func (c *Client) Console(ctx context.Context, q ConsoleRequest) (io.ReadWriteCloser, error) {
	reply, err := c.send(ctx, "GET", ConsolePath+q.query(), nil)
	if err != nil {
		return nil, err
	}
	if err := reply.refusal(); err != nil {
		reply.close()
		return nil, err
	}
	reply.limit.N = math.MaxInt64
	return duplex{reply}, nil
}

// duplex is a response after whose head both sides send.
type duplex struct{ *answer }

func (d duplex) Write(p []byte) (int, error) { return d.conn.Write(p) }

func (d duplex) Close() error {
	d.close()
	return nil
}

// Viewers returns who is connected to a console, through any node. It times out after 10 seconds.
func (c *Client) Viewers(ctx context.Context, q ConsoleRequest) (Viewers, error) {
	return askWithin[Viewers](ctx, c, queryTime, "GET", ViewersPath+q.query(), nil)
}

// MayOpenConsole reports whether this client's user may open consoles.
func (c *Client) MayOpenConsole(ctx context.Context) (bool, error) {
	answer, err := askWithin[PermissionAnswer](ctx, c, queryTime, "GET", PermissionPath, nil)
	return answer.Console, err
}
