package hypervisor

import (
	"context"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/sys/wait"
)

// continueCancelled wakes QEMU's migration thread if the migration is being canceled. In any other state,
// QEMU only returns an error.
const continueCancelled = `{"execute":"migrate-continue","arguments":{"state":"cancelling"}}`

// freeStuckCancel resumes a guest that a canceled migration leaves paused. QEMU 7.2 misses a cancellation that
// arrives just after it has flushed the disks for the switchover, and then waits forever. That is likely if
// the flush has hung, as it does on a DRBD device that has lost its peer.
//
// libvirt has no call for this, and marks the domain as tainted after a monitor command. The command is
// therefore sent only to a guest that stays paused.
func (j *job) freeStuckCancel(ctx context.Context) {
	ctx, cancel := withLimit(ctx, 2*j.limits.abort)
	defer cancel()
	for wasPaused := false; wait.Sleep(ctx, j.limits.monitor) == nil; {
		m, _, err := j.lookup(ctx, j.name)
		paused := m.State == "paused" && m.Reason == "migrating"
		switch {
		case err != nil:
		case !wasPaused:
			wasPaused = paused
		case !paused:
			return
		default:
			j.wakeMigration(ctx) // after an error, the next round tries again
		}
	}
}

// wakeMigration sends continueCancelled, and returns QEMU's reply.
func (j *job) wakeMigration(ctx context.Context) (string, error) {
	return onDomain(ctx, j.conn, j.limits.ask, j.name, func(d *libvirt.Domain) (string, error) {
		return d.QemuMonitorCommand(continueCancelled, libvirt.DOMAIN_QEMU_MONITOR_COMMAND_DEFAULT)
	})
}
