package health

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/readiness"
)

// request is one JSON line from cmand to its child. Without Check and Probe it asks for an examination.
type request struct {
	ID      uint64
	Check   *readiness.Request `json:",omitempty"`
	Probe   *readiness.Target  `json:",omitempty"`
	Timeout time.Duration      `json:",omitempty"` // of Probe
}

// response is one JSON line from the child. Responses come in any order.
type response struct {
	ID     uint64
	Report readiness.Report    `json:",omitzero"`
	Result Result              `json:",omitzero"`
	Found  cluster.Examination `json:",omitzero"`
	Error  string              `json:",omitempty"`
}

// Serve is the main function of the child process. It returns as soon as the input ends, which
// happens when cmand exits for any reason.
func (l *Local) Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	var mu sync.Mutex
	requests, responses := json.NewDecoder(in), json.NewEncoder(out)
	for {
		var req request
		if err := requests.Decode(&req); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		go func() {
			r := l.respond(ctx, req)
			mu.Lock()
			defer mu.Unlock()
			_ = responses.Encode(r) // if cmand is gone, the input ends too
		}()
	}
}

func (l *Local) respond(ctx context.Context, req request) response {
	r := response{ID: req.ID}
	var err error
	switch {
	case req.Check != nil:
		r.Report, err = l.Check(ctx, *req.Check)
	case req.Probe != nil:
		r.Result, err = l.Probe(ctx, *req.Probe, req.Timeout)
	default:
		r.Found, err = l.Examine(ctx)
	}
	if err != nil {
		r.Error = err.Error()
	}
	return r
}
