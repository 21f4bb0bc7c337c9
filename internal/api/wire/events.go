package wire

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"fangnetz/internal/model/cluster"
)

// Event is one line of the status stream that [Client.Watch] reads.
type Event struct {
	Status     cluster.Status      `json:"status"`
	Migrations []cluster.Migration `json:"migrations,omitempty"` // migrations in progress, sorted by service
	// Left marks the last event of a cmand that has left the cluster on request and is exiting.
	Left bool `json:"left,omitempty"`
	// PowerOffs holds the history's entries about destroyed guests. It is set with Left, when nobody can ask any more.
	PowerOffs []cluster.Entry `json:"power_offs,omitempty"`

	line func() ([]byte, error) // caches the encoding for all copies; nil unless Shared was called
}

// Shared returns a copy of ev that is encoded only once, however many watchers receive it.
func (ev Event) Shared() Event {
	ev.line = sync.OnceValues(func() ([]byte, error) { return json.Marshal(ev) })
	return ev
}

// Line returns the JSON encoding of ev, without a trailing newline.
func (ev Event) Line() ([]byte, error) {
	if ev.line == nil {
		return json.Marshal(ev)
	}
	return ev.line()
}

// Watch calls f with the current status, and again after every change. It returns when ctx is done, f
// returns an error, or the connection to cmand is lost.
func (c *Client) Watch(ctx context.Context, f func(Event) error) error {
	reply, err := c.send(ctx, "GET", EventsPath, nil)
	if err != nil {
		return err
	}
	defer reply.close()
	if err := reply.refusal(); err != nil {
		return err
	}
	lines := json.NewDecoder(reply)
	for {
		reply.limit.N = maxAnswer // the size limit applies to each event
		var ev Event
		if err := lines.Decode(&ev); err != nil {
			return fmt.Errorf("the connection to cmand ended: %w", err)
		}
		if err := f(ev); err != nil {
			return err
		}
	}
}
