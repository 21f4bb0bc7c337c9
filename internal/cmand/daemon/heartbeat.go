package daemon

import (
	"time"

	"fangnetz/internal/core/replica"
)

// nextHeartbeat returns a time at most one interval from now.
//
// After any message, corosync passes the token around 30 times before it rests (seqno_unchanged_const).
// Members that beat at different times would keep it busy, at a cost that is quadratic in their number.
// They therefore beat at multiples of the interval on the wall clock. A wrong clock only costs that saving.
func (c *Core) nextHeartbeat() time.Time {
	wait := replica.HeartbeatInterval
	if c.self.AlignHeartbeats {
		wait -= c.now.Sub(c.now.Truncate(replica.HeartbeatInterval))
	}
	return c.now.Add(wait) // unlike Truncate, Add keeps the monotonic reading
}
