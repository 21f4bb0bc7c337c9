package cluster

import (
	"errors"
	"time"
)

// ErrMigrationAborted is the cancellation cause of a migration that an administrator has aborted.
var ErrMigrationAborted = errors.New("aborted")

// ErrExpires marks a certificate for migrations that is still valid, but not for long.
var ErrExpires = errors.New("expires")

// Progress is one sample of the statistics of a running migration.
type Progress struct {
	Total     uint64  `json:"total"`                // bytes
	Processed uint64  `json:"processed"`            // bytes
	Remaining uint64  `json:"remaining"`            // bytes
	Rate      float64 `json:"rate"`                 // bytes per second
	Downtime  float64 `json:"downtime"`             // seconds the guest was or will be paused
	DirtyRate float64 `json:"dirty_rate,omitempty"` // bytes of memory that the guest changes per second; known from the second pass on
	Pass      uint64  `json:"pass,omitempty"`       // number of the current pass over the guest's memory, starting at 1
	Throttle  int     `json:"throttle,omitempty"`   // percent of the guest's CPU time that auto-converge withholds
	Detour    string  `json:"-"`                    // the name at which SSH has reached the target, because the usual network failed
}

// Detour is the error of a migration path that does not work, but that a cluster link replaces.
type Detour struct{ Cause error }

func (d Detour) Error() string {
	return d.Cause.Error() + "; migrations use SSH on a cluster link instead"
}

// UnlessDetour returns the error of a migration path only if a migration would fail.
func UnlessDetour(err error) error {
	if errors.As(err, new(Detour)) {
		return nil
	}
	return err
}

// Percent returns the share of the memory that is up to date on the target.
func (p Progress) Percent() float64 {
	if p.Total == 0 {
		return 0
	}
	return 100 * float64(p.Total-min(p.Remaining, p.Total)) / float64(p.Total)
}

// TimeLeft estimates the remaining time in whole seconds. It reports false unless the transfer rate is
// clearly higher than the rate at which the guest changes its memory.
func (p Progress) TimeLeft() (time.Duration, bool) {
	gain := p.Rate - p.DirtyRate
	if gain < max(p.Rate/10, 1<<10) {
		return 0, false
	}
	return time.Duration(float64(p.Remaining)/gain+0.5) * time.Second, true
}

// Migration is the progress of a VM migration.
type Migration struct {
	Service string `json:"service"`
	From    NodeID `json:"from"`
	To      NodeID `json:"to"`
	Progress
}

// BusyError is the error of a move that must wait for a hold, a libvirt job or frozen file systems.
type BusyError string

func (e BusyError) Error() string { return string(e) }
