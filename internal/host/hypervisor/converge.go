package hypervisor

import (
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
)

const (
	initialDowntime = 300 * time.Millisecond // QEMU's default
	firstRaise      = 500 * time.Millisecond // allowed downtime after the first increase; later steps double it

	// QEMU raises the CPU throttle on every second pass over the guest's memory. With its defaults (20% at
	// first, then steps of 10%), it reaches the maximum after 18 passes. With these percentages it needs 10.
	throttleInitial   = 30
	throttleIncrement = 20

	minRound     = time.Second // QEMU measures the dirty rate at most this often
	futileRounds = 5           // the migration is aborted after this many consecutive rounds without progress
)

// convergence decides how a live migration deals with a guest that keeps changing its memory. It evaluates
// progress in rounds. A round consists of one or more passes over the memory, excluding the first pass,
// and lasts at least minRound.
type convergence struct {
	limit    time.Duration // maximum downtime
	downtime time.Duration // currently allowed downtime

	began    time.Time        // when the current round began
	start    cluster.Progress // progress when the current round began
	least    uint64           // remaining bytes after the first round, or the latest that cut them by over 10%
	throttle int              // highest CPU throttle so far, in percent
	futile   int
}

func newConvergence(limit time.Duration) *convergence {
	return &convergence{limit: limit, downtime: min(initialDowntime, limit)}
}

// observe processes a progress sample and may raise c.downtime. An error means that the migration cannot
// finish.
func (c *convergence) observe(now time.Time, p cluster.Progress) error {
	// The pass counter alone does not prove that a pass has ended: it counts synchronizations of the
	// dirty-page bitmap, which can also happen within a pass.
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
