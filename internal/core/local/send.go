package local

import (
	"encoding/json"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Multicast sends an event to the managers of all members. The event must be complete: Core adds no node or
// time. Its secrets are redacted. If it cannot be sent, the only effect is a log message.
func (c *Core) Multicast(now time.Time, ev rgmanager.Event) []Effect {
	c.begin(now)
	c.multicast(ev)
	return c.end()
}

// Unfenced multicasts that the administrator named in `by` has unfenced a node.
func (c *Core) Unfenced(now time.Time, node cluster.NodeID, by string) []Effect {
	c.begin(now)
	c.multicast(rgmanager.Unfenced{Node: node, At: c.timestamp(), User: by})
	return c.end()
}

// send multicasts a message, and returns its encoding.
func (c *Core) send(m replica.Message) []byte {
	data := c.encode(m)
	if data != nil {
		c.emit(Send{Data: data, event: m.Event != nil, message: &m})
	}
	return data
}

func (c *Core) encode(m replica.Message) []byte {
	data, err := json.Marshal(m)
	if err != nil {
		c.log(LevelError, "cannot encode a message", "err", err)
	}
	return data
}

// multicast sends ev to the managers of all members, and reports whether it could. It masks secrets first,
// because program output in an event reaches the status, log and history of every node.
func (c *Core) multicast(ev rgmanager.Event) bool {
	m, err := c.replica.Event(hidden(ev, c.Conf().Secrets))
	if err != nil {
		c.log(LevelError, "cannot send an event", "what", ev.String(), "err", err)
		return false
	}
	m.Beat = c.timestamp()
	if data := c.encode(m); data != nil {
		c.emit(Send{Data: data, event: true, relays: onlyRelays(ev), message: &m})
	}
	return true
}

// onlyRelays reports whether an event carries VM records for other members, and says nothing about this node's disk.
func onlyRelays(ev rgmanager.Event) bool {
	r, _ := ev.(rgmanager.RecordsReported)
	return len(r.Sent) > 0 && len(r.Stored)+len(r.Missing) == 0
}
