package local

import (
	"errors"
	"time"

	"fangnetz/internal/core/rgmanager"
)

// ErrRestart means that the daemon has ended for a restart. Its services keep running.
var ErrRestart = errors.New("restarting")

const (
	// announceTime is how long a restart waits for its announcement. It outlasts one view change.
	announceTime = 12 * time.Second
	// slowDiskTime replaces announceTime while writes of the epoch hold back this node's messages.
	slowDiskTime = time.Minute
	// announceStoreTime is how long a restart waits for this node's disk to record the announcement.
	announceStoreTime = 2 * time.Second
)

// restart is the progress of a restart of this daemon.
type restart struct {
	began time.Time            // zero if no restart was requested
	by    time.Time            // when the daemon ends in any case
	sent  rgmanager.Restarting // the latest announcement
}

// Restart announces a restart to the members, and then ends the daemon with ErrRestart.
func (c *Core) Restart(now time.Time) []Effect {
	c.begin(now)
	if c.restart.began.IsZero() {
		c.restart = restart{began: now, by: now.Add(announceTime)}
	}
	c.followRestart()
	return c.end()
}

// followRestart sends the announcement, and ends the daemon once the other members can do without it.
func (c *Core) followRestart() {
	m, r := c.replica.Manager(), &c.restart
	if heldBack := !r.began.IsZero() && c.persisting > 0; heldBack {
		r.by = r.began.Add(slowDiskTime)
	}
	switch {
	case r.began.IsZero():
	case !c.now.Before(r.by):
		c.endForRestart()
	case m == nil || !c.InStep():
	case !m.Restarts(c.local):
		if ev := (rgmanager.Restarting{Node: c.local, Incarnation: m.Incarnation(c.local)}); ev != r.sent {
			r.sent = ev
			c.multicast(ev)
		}
	case c.replica.Alone() || m.AwaitsSync():
	case !c.intent.writing || c.now.Sub(r.began) >= announceStoreTime:
		c.endForRestart()
	}
}

func (c *Core) endForRestart() {
	if m := c.replica.Manager(); m == nil || !m.Restarts(c.local) {
		c.log(LevelWarn, "the restart could not be announced; the next cmand must join in time, or this node is fenced", "within", rgmanager.GraceTime)
	}
	c.finish(ErrRestart)
}

// StandIn returns the stand-in of a daemon that has ended with ErrRestart. It returns false if the members do
// not know of the restart, or if the watchdog must not be fed.
func (c *Core) StandIn(now time.Time) (StandIn, bool) {
	m := c.replica.Manager()
	if m == nil || !m.Restarts(c.local) || c.restart.began.IsZero() || !c.Feeds(now) {
		return StandIn{}, false
	}
	return StandIn{Ring: m.Ring, Online: m.Online(), Expected: m.ExpectedOverride, For: rgmanager.RestartTime - now.Sub(c.restart.began)}, true
}
