package daemon

import (
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Expect tells all replicas that the ring expects so many votes from now on.
func (c *Core) Expect(now time.Time, votes int, by string) []Effect {
	c.begin(now)
	c.multicast(rgmanager.Expected{From: c.local, At: c.stamp(), By: by, Votes: votes})
	return c.end()
}

// Unfenced tells all replicas that an administrator has unfenced a node.
func (c *Core) Unfenced(now time.Time, node cluster.NodeID, by string) []Effect {
	c.begin(now)
	c.multicast(rgmanager.Unfenced{Node: node, At: c.stamp(), ByHand: by})
	return c.end()
}

// heartbeat says that this daemon lives, and evicts the members that do not.
func (c *Core) heartbeat() {
	c.send(replica.Message{Beat: c.stamp()})
	for _, s := range c.replica.Silent(c.now) {
		c.log(slog.LevelWarn, "no heartbeat; evicting member", "node", s.Node, "for", s.For.Round(time.Second))
		c.send(s.Evict())
	}
}

func (c *Core) send(m replica.Message) {
	data, err := json.Marshal(m)
	if err != nil {
		c.log(slog.LevelError, "cannot encode a message", "err", err)
		return
	}
	c.emit(Send{Data: data, event: m.Event != nil})
}

// multicast makes ev the next event of all nodes. What it says in words of a
// child's goes into status, log and history everywhere: secrets are hidden here.
// It reports whether it was sent.
func (c *Core) multicast(ev rgmanager.Event) bool {
	m, err := c.replica.Event(hidden(ev, c.Conf().Secrets))
	if err != nil {
		c.log(slog.LevelError, "cannot send an event", "what", ev.String(), "err", err)
		return false
	}
	m.Beat = c.stamp()
	c.send(m)
	return true
}

// hidden is an event without the secrets that a program may have quoted.
func hidden(ev rgmanager.Event, secrets *conf.Secrets) rgmanager.Event {
	switch e := ev.(type) {
	case rgmanager.Done:
		e.Error, e.Failure = secrets.Redact(e.Error), bare(e.Failure, secrets)
		return e
	case rgmanager.Found:
		e.Services = slices.Clone(e.Services)
		for i := range e.Services {
			e.Services[i].Error = secrets.Redact(e.Services[i].Error)
		}
		return e
	case rgmanager.Fenced:
		e.Error, e.Attempts = secrets.Redact(e.Error), slices.Clone(e.Attempts)
		for i := range e.Attempts {
			e.Attempts[i].Error = secrets.Redact(e.Attempts[i].Error)
		}
		return e
	case rgmanager.PoweredOn:
		e.Error = secrets.Redact(e.Error)
		return e
	case rgmanager.Unfenced:
		e.Error = secrets.Redact(e.Error)
		return e
	case rgmanager.Probed:
		e.Storage.Reason = secrets.Redact(e.Storage.Reason)
		return e
	case rgmanager.Partial:
		e.Failure = bare(e.Failure, secrets)
		return e
	case rgmanager.Broken:
		e.Reason, e.Failure = secrets.Redact(e.Reason), bare(e.Failure, secrets)
		return e
	}
	return ev
}

// maxOutput bounds what all nodes keep of an agent's last words, in bytes.
const maxOutput = 1000

// bare is a failure without secrets, and no longer than all nodes should keep.
func bare(f *cluster.ResourceFailure, secrets *conf.Secrets) *cluster.ResourceFailure {
	if f == nil {
		return nil
	}
	of := *f
	of.Output = secrets.Redact(of.Output)
	if cut := len(of.Output) - maxOutput; cut > 0 {
		of.Output = "..." + of.Output[cut:]
	}
	of.Output = strings.ToValidUTF8(of.Output, "")
	return &of
}
