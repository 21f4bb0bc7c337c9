package local

import (
	"time"

	"fangnetz/internal/core/rgmanager"
)

// moment is a time on both clocks of the host. The monotonic clock stands still while the host is suspended, and
// the wall clock can be set back.
type moment struct {
	monotonic time.Time
	wall      rgmanager.Time
}

func (c *Core) moment() moment { return moment{c.now, c.timestamp()} }

// since returns the longer of the two clocks' intervals.
func (m moment) since(earlier moment) time.Duration {
	return max(m.monotonic.Sub(earlier.monotonic), time.Duration(m.wall-earlier.wall)*time.Millisecond)
}

// contact tracks when this node last took part in its corosync membership.
//
// One heartbeat that returns proves little: after a hang, cmand reads a backlog, and corosync may find an old token
// in its socket. A heartbeat therefore counts only when another one, sent after its return, has returned too.
type contact struct {
	proven   moment    // when the latest heartbeat that counts was sent
	next     moment    // when the heartbeat that counts next was sent
	returned time.Time // when that one returned
}

// heartbeatReturned processes one of this node's heartbeats.
func (c *contact) heartbeatReturned(sent moment, now time.Time) {
	if sent.monotonic.After(c.returned) {
		c.proven, c.next, c.returned = c.next, sent, now
	}
}

// wasAbsent reports whether this node has been out of contact for so long that other nodes may have acknowledged
// changes without it.
func (c *Core) wasAbsent() bool { return c.moment().since(c.contact.proven) > c.timeouts().Absence }
