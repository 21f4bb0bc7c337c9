package server

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"fangnetz/internal/api/wire"
)

// stream is a response that consists of one JSON line per event and lasts until the caller disconnects.
type stream func(ctx context.Context, emit func(wire.Event) error) error

// serveEvents sends the current status, and sends it again after every change.
//
//	> GET /v1/events
//	< 200 {"status":{"cluster":{"name":"alpha",...},...}}
//	<     {"status":{...},"migrations":[{"service":"vm:web","from":1,"to":2,"total":1073741824,...}]}
func serveEvents(b wire.Backend, _ *http.Request) (any, error) { return stream(b.Watch), nil }

func (s stream) reply(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	rc := http.NewResponseController(w)
	s(r.Context(), func(ev wire.Event) error {
		if err := rc.SetWriteDeadline(time.Now().Add(replyTimeout)); err != nil {
			return err
		}
		line, err := ev.Line()
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "%s\n", line); err != nil {
			return err
		}
		return rc.Flush()
	}) // the error is ignored: the caller sees the end of the stream in any case
}
