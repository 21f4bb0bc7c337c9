// Package server implements cmand's side of the protocol in package wire. It checks permissions, limits
// the resources that callers may use, and recreates the socket if it is deleted.
//
// Each request requires a [wire.Permission]. The kernel identifies the caller (unix(7), "SO_PEERCRED"). The
// package makes no decisions about the cluster; it passes requests to a [wire.Backend].
package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"fangnetz/internal/api/wire"
)

// Server serves requests on cmand's socket.
type Server struct {
	Backend wire.Backend
	// AdminGroup returns <cman admin_group> of the active configuration. If it is nil or returns "",
	// only root may configure.
	AdminGroup func() string
	// Permissions returns the permission level of a user whose process has the given groups. If it is nil,
	// the server uses [PermissionOf] with AdminGroup.
	Permissions func(uid uint32, groups []uint32) wire.Permission
	// Log receives warnings about refused connections and a deleted socket. If it is nil, nothing is
	// logged.
	Log *slog.Logger

	bodyTimeout time.Duration // timeout for reading a whole request body; 0 means 30 s
	limits      limits        // the zero value means defaultLimits
}

// replyTimeout is how long a caller may take to read an answer, or one event
// of a stream.
const replyTimeout = 30 * time.Second

// Serve serves requests on l until ctx is done. It then cancels the contexts of the requests in progress
// and gives them 5 seconds to respond. It closes l before it returns.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	log := cmp.Or(s.Log, slog.New(slog.DiscardHandler))
	if socket, ok := l.(*Listener); ok {
		warn := log.Warn
		socket.warn.Store(&warn)
		go socket.watch(ctx)
	}
	door := newConnLimiter(l, cmp.Or(s.limits, defaultLimits()), s.trusts, log)
	l = door
	hs := &http.Server{
		Handler:           s.handler(door),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       withPeer,
	}
	failed := make(chan error, 1)
	go func() { failed <- hs.Serve(l) }()
	select {
	case err := <-failed:
		return fmt.Errorf("cannot serve %s: %v", l.Addr(), err)
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	err := hs.Shutdown(grace)
	if errors.Is(err, context.DeadlineExceeded) {
		err = hs.Close()
	}
	<-failed
	return err
}

// streamer is a response that writes itself, instead of being one JSON value.
type streamer interface {
	reply(http.ResponseWriter, *http.Request)
}

var _, _ streamer = duplex{}, stream(nil)

func (s *Server) handler(door *connLimiter) http.Handler {
	mux := http.NewServeMux()
	for _, q := range routes() {
		mux.HandleFunc(q.method+" "+q.path, func(w http.ResponseWriter, r *http.Request) {
			leave, err := door.acquire(r.Context(), q)
			if err != nil {
				reply(w, nil, err)
				return
			}
			defer leave()
			v, err := s.answer(w, r, q)
			if long, ok := v.(streamer); ok {
				long.reply(w, r)
				return
			}
			reply(w, v, err)
		})
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		reply(w, nil, &wire.Refusal{Code: wire.BadRequest, Message: fmt.Sprintf("unknown request %s %q", r.Method, r.URL.Path)})
	})
	return mux
}

func (s *Server) answer(w http.ResponseWriter, r *http.Request, q route) (any, error) {
	// A server-wide read timeout would cancel long-running requests such as Backend.Act. Set a deadline for
	// the body instead, and clear it as soon as the body has been read.
	limit := cmp.Or(s.bodyTimeout, 30*time.Second)
	rc := http.NewResponseController(w)
	// Without a body, nothing would clear the deadline, and its expiry would cancel the request.
	if r.ContentLength != 0 {
		if err := rc.SetReadDeadline(time.Now().Add(limit)); err != nil {
			return nil, err
		}
	}
	r.Body = &body{http.MaxBytesReader(w, r.Body, q.limit), func() { rc.SetReadDeadline(time.Time{}) }}
	if q.permission > wire.Inspect && s.permission(r.Context()) < q.permission {
		io.Copy(io.Discard, r.Body) // drain the body, so that the client can read the response
		return nil, &wire.Refusal{Code: wire.Denied, Message: "Permission denied"}
	}
	r = withBrowser(r)
	switch q.path {
	case wire.PermissionPath, wire.ConsolePath, wire.ViewersPath:
		r = r.WithContext(context.WithValue(r.Context(), permissionKey{}, s.permission(r.Context())))
	}
	return q.serve(s.Backend, r)
}

func reply(w http.ResponseWriter, v any, err error) {
	status := http.StatusOK
	if err != nil {
		refusal, ok := errors.AsType[*wire.Refusal](err)
		if !ok {
			refusal = &wire.Refusal{Code: wire.Internal, Message: err.Error()}
		}
		status, v = httpStatus(refusal.Code), refusal
	}
	// Without a deadline, a client that does not read would hold the connection forever.
	http.NewResponseController(w).SetWriteDeadline(time.Now().Add(replyTimeout))
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(v) // fails only if the caller has disconnected
}

func httpStatus(c wire.Code) int {
	switch c {
	case wire.Denied:
		return http.StatusForbidden
	case wire.UnknownNode, wire.UnknownVersion:
		return http.StatusNotFound
	case wire.NotWaiting, wire.NoQuorum, wire.Invalid, wire.Busy, wire.Unsupported:
		return http.StatusConflict
	case wire.TooMany:
		return http.StatusServiceUnavailable
	case wire.BadRequest:
		return http.StatusBadRequest
	}
	return http.StatusInternalServerError
}
