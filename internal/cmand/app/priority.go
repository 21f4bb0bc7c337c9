package app

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

const (
	// highestNice is the nice value that corosync uses for "priority: max".
	highestNice = -20
	// realTimePriority is the SCHED_RR priority of a real-time corosync.
	realTimePriority = 99
	// priorityInterval is how often cmand raises the priority of its new threads.
	priorityInterval = 10 * time.Second
)

// keepPriority keeps cmand at corosync's nice value unless corosync runs with real-time scheduling, so that
// a busy corosync cannot starve cmand. Agents and services must not inherit the nice value, so keepPriority
// asks the kernel to reset it on fork. The reset also affects new threads, so keepPriority sets the nice
// value again periodically.
func keepPriority(ctx context.Context, log *slog.Logger) {
	if corosync.RealTime() {
		return
	}
	for {
		if err := proc.SetScheduler(unix.SchedAttr{Nice: highestNice, Flags: unix.SCHED_FLAG_RESET_ON_FORK}); err != nil {
			log.Warn("cannot raise the priority of cmand; a busy corosync could delay it", "err", err)
			return
		}
		if wait.Sleep(ctx, wait.Aligned(priorityInterval)) != nil {
			return
		}
	}
}

// raiseWatchdogPriority lets self-fencing run even when corosync is very busy. It falls back to a nice value,
// because a kernel with real-time group scheduling refuses SCHED_RR in a service's cgroup.
func raiseWatchdogPriority() error {
	if proc.SetScheduler(unix.SchedAttr{Policy: unix.SCHED_RR, Priority: realTimePriority}) == nil {
		return nil
	}
	return proc.SetScheduler(unix.SchedAttr{Nice: highestNice})
}
