package wire

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"fangnetz/internal/model/cluster"
)

// Event is one line of the stream that a watcher reads.
type Event struct {
	Status     cluster.Status `json:"status"`
	Migrations []Migration    `json:"migrations,omitempty"` // under way, by service

	line func() ([]byte, error) // shared by its copies; nil: each is encoded by itself
}

// Shared returns ev for many watchers: it is encoded once, for all of them.
func (ev Event) Shared() Event {
	ev.line = sync.OnceValues(func() ([]byte, error) { return json.Marshal(ev) })
	return ev
}

// Line is what the stream has for ev, without its end.
func (ev Event) Line() ([]byte, error) {
	if ev.line == nil {
		return json.Marshal(ev)
	}
	return ev.line()
}

// Migration is how far a migration has come.
type Migration struct {
	Service string         `json:"service"`
	From    cluster.NodeID `json:"from"`
	To      cluster.NodeID `json:"to"`
	cluster.Progress
}

// Watch calls f with the status now, and again whenever it has changed, until
// ctx ends, f returns an error, or cmand does not answer any more.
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
		reply.limit.N = maxAnswer // for one event
		var ev Event
		if err := lines.Decode(&ev); err != nil {
			return fmt.Errorf("the connection to cmand ended: %w", err)
		}
		if err := f(ev); err != nil {
			return err
		}
	}
}
