// Package server is cmand's end of the protocol of package wire: who may ask for what, how
// much of cmand the callers may take up, and a socket that comes back when it is removed.
//
// A [wire.Right] stands by each request. The kernel identifies the caller (unix(7),
// "SO_PEERCRED"). It decides nothing about the cluster: a [wire.Backend] answers.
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

// Server answers on the socket.
type Server struct {
	Backend wire.Backend
	// AdminGroup is <cman admin_group> of the configuration in force; nil or
	// "": root alone may configure.
	AdminGroup func() string
	// Rights says what a user may do whose process has these groups; nil:
	// [RightOf], with AdminGroup.
	Rights func(uid uint32, groups []uint32) wire.Right
	// Log hears of callers that are refused, and of a socket that had gone; nil:
	// nothing is logged.
	Log *slog.Logger

	bodyTimeout time.Duration // for a whole body; 0: 30 s
	limits      limits        // zero: as this process can afford
}

// replyTimeout is how long a caller may take to read an answer, or one event
// of a stream.
const replyTimeout = 30 * time.Second

// Serve answers on l until ctx ends. Requests under way then have their own
// context cancelled and a short while to answer. l is closed when it returns.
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
			if events, ok := v.(stream); ok {
				events.reply(w, r)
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
	// A server-wide read time-out would end a long Act as well; this one is
	// lifted as soon as the body is in.
	limit := cmp.Or(s.bodyTimeout, 30*time.Second)
	rc := http.NewResponseController(w)
	if r.ContentLength != 0 { // else nothing is read, and nothing lifts it: at its end the server would cancel the request
		if err := rc.SetReadDeadline(time.Now().Add(limit)); err != nil {
			return nil, err
		}
	}
	r.Body = &body{http.MaxBytesReader(w, r.Body, q.limit), func() { rc.SetReadDeadline(time.Time{}) }}
	if q.right > wire.Look && s.right(r.Context()) < q.right {
		io.Copy(io.Discard, r.Body) // a client that is still sending would not read the answer
		return nil, &wire.Refusal{Code: wire.Denied, Message: "Permission denied"}
	}
	r = withBrowser(r)
	if q.path == wire.RightPath {
		r = r.WithContext(context.WithValue(r.Context(), rightKey{}, s.right(r.Context())))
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
	http.NewResponseController(w).SetWriteDeadline(time.Now().Add(replyTimeout)) // else a client that does not read keeps the connection for ever
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(v) // fails only when the caller is gone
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
