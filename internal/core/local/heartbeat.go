package local

import (
	"time"

	"fangnetz/internal/core/replica"
)

// nextHeartbeat returns when to send the next heartbeat, at most replica.HeartbeatInterval from now.
//
// After any message, corosync passes the token around 30 times before it becomes idle
// (seqno_unchanged_const). Members that send heartbeats at different times would keep corosync busy, at a
// cost that is quadratic in their number. With Self.AlignHeartbeats, members therefore send them at multiples
// of the interval on the wall clock. A wrong clock only makes corosync busier.
func (c *Core) nextHeartbeat() time.Time {
	wait := replica.HeartbeatInterval
	if c.self.AlignHeartbeats {
		wait -= c.now.Sub(c.now.Truncate(replica.HeartbeatInterval))
	}
	return c.now.Add(wait) // unlike Truncate, Add keeps the monotonic reading
}

// heartbeat multicasts this node's heartbeat, and evicts the members whose heartbeats have stopped.
func (c *Core) heartbeat() {
	c.lag.sent(c.send(replica.Message{Beat: c.timestamp()}), c.moment())
	for _, s := range c.replica.Silent(c.now) {
		c.log(LevelWarn, "no heartbeat; evicting member", "node", s.Node, "for", s.For.Round(time.Second))
		c.send(s.Evict())
	}
}

// isReceiving reports whether corosync is still delivering messages: this node has received one of its own within
// the time that a membership change can take, plus two heartbeat intervals.
func (c *Core) isReceiving(now time.Time) bool {
	return now.Sub(c.replica.LastReceived(c.local)) <= c.timeouts().Stale
}
