package local

import (
	"bytes"
	"slices"
	"time"

	"fangnetz/internal/core/replica"
)

// maxLag is how far the replica may be behind the cluster when this node begins a start, migration or fencing.
const maxLag = 2 * replica.HeartbeatInterval

// lag measures how far the replica may be behind the cluster. When corosync delivers one of this node's
// heartbeats, it has delivered every message that the cluster ordered before that heartbeat was sent.
type lag struct {
	beats     []sentBeat // recent heartbeats that corosync has yet to deliver
	delivered time.Time  // when the latest delivered heartbeat was sent
	applied   time.Time  // the value of delivered when the manager had last applied all delivered events
}

type sentBeat struct {
	data []byte
	at   moment
}

func (l *lag) sent(data []byte, now moment) {
	l.beats = slices.DeleteFunc(l.beats, func(b sentBeat) bool { return now.monotonic.Sub(b.at.monotonic) > maxLag })
	l.beats = append(l.beats, sentBeat{data, now})
}

// received processes a message that corosync has delivered back to this node. If it is a recent heartbeat, received
// returns when it was sent.
func (l *lag) received(data []byte) (sent moment, ok bool) {
	i := slices.IndexFunc(l.beats, func(b sentBeat) bool { return bytes.Equal(b.data, data) })
	if i < 0 {
		return moment{}, false
	}
	sent = l.beats[i].at
	l.delivered, l.beats = sent.monotonic, l.beats[i+1:]
	return sent, true
}

// lags reports whether the replica may be more than maxLag behind the cluster. After a pause of cmand, corosync
// or the host, that holds until the backlog of messages has been read.
func (c *Core) lags() bool { return c.now.Sub(c.lag.applied) > maxLag }

// noteProgress releases the tasks that wait for the replica, once it has applied a newer heartbeat.
func (c *Core) noteProgress() {
	if c.replica.InStep() && c.lag.delivered.After(c.lag.applied) {
		c.lag.applied = c.lag.delivered
		c.releaseDeferred()
	}
}
