package hypervisor

import (
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
)

const (
	initialDowntime = 300 * time.Millisecond // QEMU's default
	firstRaise      = 500 * time.Millisecond // later steps double it

	// QEMU raises the throttle every second pass. With its own steps, 20% and 10%, the
	// maximum takes 18 passes; with these it takes 10.
	throttleInitial   = 30
	throttleIncrement = 20

	minRound     = time.Second // QEMU measures the dirty rate no more often
	futileRounds = 5           // in a row, after which the migration is given up
)

// convergence decides how a live migration deals with a guest that keeps changing its memory.
// It judges rounds: one or more passes, after the first, that last at least minRound.
type convergence struct {
	limit    time.Duration // of downtime
	downtime time.Duration // the pause that is allowed now

	began    time.Time        // of the round
	start    cluster.Progress // at that time
	least    uint64           // remaining bytes after the last round that reduced them
	throttle int              // the highest so far
	futile   int
}

func newConvergence(limit time.Duration) *convergence {
	return &convergence{limit: limit, downtime: min(initialDowntime, limit)}
}

// observe takes a reading and may raise c.downtime. An error means that the migration cannot finish.
func (c *convergence) observe(now time.Time, p cluster.Progress) error {
	// The pass counter counts bitmap synchronizations, which can also happen within a pass.
	copied := p.Processed >= c.start.Processed+c.start.Remaining/2
	roundEnded := p.Pass > max(1, c.start.Pass) && copied && now.Sub(c.began) >= minRound
	if !roundEnded || p.Remaining == 0 {
		return nil
	}
	first := c.began.IsZero()
	c.began, c.start = now, p
	c.futile++
	if shrunk := p.Remaining < c.least-c.least/10; first || shrunk {
		c.least, c.futile = p.Remaining, 0
	}
	slow := c.futile > 0 || p.DirtyRate > p.Rate/2
	if slow && c.downtime < c.limit {
		if c.downtime *= 2; c.downtime == 2*initialDowntime {
			c.downtime = firstRaise
		}
		c.downtime, c.futile = min(c.downtime, c.limit), 0
	}
	if p.Throttle > c.throttle {
		c.throttle, c.futile = p.Throttle, 0
	}
	if c.futile < futileRounds {
		return nil
	}
	const mib = 1 << 20
	return fmt.Errorf("the migration does not converge: after %d passes and %d%% CPU throttling, the guest changes at least %.1f MiB/s and the link carries %.1f MiB/s; "+
		"the switchover needs about %.0f ms, but migrate_max_downtime is %d; raise it, provide more bandwidth, or set migrate=\"pause\"",
		p.Pass, p.Throttle, p.DirtyRate/mib, p.Rate/mib, 1000*max(p.Downtime, float64(p.Remaining)/max(p.Rate, 1)), c.limit.Milliseconds())
}
