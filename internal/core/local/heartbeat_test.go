package local

import (
	"testing"
	"time"

	"fangnetz/internal/core/replica"
)

func TestHeartbeatsCoincide(t *testing.T) {
	const interval = replica.HeartbeatInterval
	for _, start := range []time.Time{time.Now(), time.Unix(0, 0), time.Unix(-1e9, 0)} {
		for phase := time.Duration(0); phase <= interval; phase += interval / 30 {
			c := &Core{now: start.Add(phase)}
			c.self.AlignHeartbeats = true
			next := c.nextHeartbeat()
			if wait := next.Sub(c.now); wait <= 0 || wait > interval || next.UnixNano()%int64(interval) != 0 {
				t.Errorf("after %v the next heartbeat is at %v; want the next multiple of %v", c.now, next, interval)
			}
		}
	}
}
