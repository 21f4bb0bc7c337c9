package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
	"unicode"

	"fangnetz/internal/api/wire"
)

// maxRelayedUser limits ConsoleRequest.For, in bytes, because every node stores it in the history.
const maxRelayedUser = 512

func consoleRequest(r *http.Request) (wire.ConsoleRequest, error) {
	q := wire.ConsoleRequest{Service: r.URL.Query().Get("service"), For: r.URL.Query().Get("for")}
	q.Permission, _ = r.Context().Value(permissionKey{}).(wire.Permission)
	if len(q.For) > maxRelayedUser || strings.ContainsFunc(q.For, unicode.IsControl) {
		return q, &wire.Refusal{Code: wire.BadRequest, Message: fmt.Sprintf("invalid user %.40q", q.For)}
	}
	return q, nil
}

// serveConsole turns the connection into a VNC stream.
//
//	> GET /v1/console?service=vm:web
//	< 200 RFB 003.008
func serveConsole(b wire.ConsoleBackend, r *http.Request) (any, error) {
	q, err := consoleRequest(r)
	if err != nil {
		return nil, err
	}
	display, err := b.Console(r.Context(), q)
	if err != nil {
		return nil, err
	}
	return duplex{display}, nil
}

// serveViewers returns who is connected to a console.
//
//	> GET /v1/console/viewers?service=vm:web
//	< 200 {"users":["alice(luci:192.0.2.1)@node1"]}
func serveViewers(b wire.ConsoleBackend, r *http.Request) (any, error) {
	q, err := consoleRequest(r)
	if err != nil {
		return nil, err
	}
	return b.Viewers(r.Context(), q)
}

// duplex is a response that copies bytes in both directions until one side closes. It holds one buffer for each
// direction, so a slow reader slows only its own sender.
type duplex struct{ far io.ReadWriteCloser }

func (d duplex) reply(w http.ResponseWriter, r *http.Request) {
	defer d.far.Close()
	near, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		reply(w, nil, err)
		return
	}
	defer near.Close()
	ctx, end := context.WithCancel(r.Context())
	defer end()
	go func() {
		defer end()
		head := strings.NewReader("HTTP/1.0 200 OK\r\nContent-Type: application/octet-stream\r\n\r\n")
		io.Copy(timedWriter{near}, io.MultiReader(head, d.far))
	}()
	go func() {
		defer end()
		io.Copy(d.far, buffered)
	}()
	<-ctx.Done()
}

// timedWriter fails if the caller does not read for replyTimeout.
type timedWriter struct{ conn net.Conn }

func (w timedWriter) Write(p []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(replyTimeout)); err != nil {
		return 0, err
	}
	return w.conn.Write(p)
}
