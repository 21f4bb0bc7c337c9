package hypervisor

import (
	"context"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// continueCancelled wakes QEMU's migration thread if the migration is being canceled. In any other state,
// QEMU only returns an error.
const continueCancelled = `{"execute":"migrate-continue","arguments":{"state":"cancelling"}}`

// stuckCancel is how an abort can fail if it arrives just after QEMU has flushed the disks for the switchover. That is
// likely if the flush has hung, as it does on a DRBD device that has lost its peer.
type stuckCancel int

const (
	notStuck stuckCancel = iota
	// qemuWaits means that QEMU 7.2 has missed the cancellation, and keeps the guest paused.
	qemuWaits
	// libvirtWaits means that QEMU has resumed the guest, while libvirt 9.0 still waits for its pause. The job then
	// never ends, so the VM could not migrate again.
	libvirtWaits
)

func stuckCancelOf(m cluster.VM, job libvirt.DomainJobInfo) stuckCancel {
	switch {
	case m.State == "paused" && m.Reason == "migrating":
		return qemuWaits
	case m.State == "running" && migratesOut(job) && job.DataTotal == 0: // QEMU has no figures for an ended migration
		return libvirtWaits
	}
	return notStuck
}

func migratesOut(job libvirt.DomainJobInfo) bool {
	return job.Type != libvirt.DOMAIN_JOB_NONE && job.Operation == libvirt.DOMAIN_JOB_OPERATION_MIGRATION_OUT
}

// freeStuckCancel completes the abort of a migration that has not handed the guest over. It runs until ctx ends, because
// the flush can hang until a node is fenced.
//
// It acts only on a state that lasts for a round after QEMU has answered: a monitor command marks the domain as tainted,
// and a pause delays the guest. After an error, a later round tries again.
func (j *job) freeStuckCancel(ctx context.Context) {
	for previous := notStuck; wait.Sleep(ctx, j.limits.monitor) == nil; {
		info, unanswered := j.stats(ctx, j.conn, 0, 0)
		m, _, err := j.lookup(ctx, j.name)
		switch now := stuckCancelOf(m, info); {
		case unanswered != nil, err != nil:
			previous = notStuck
		case now != previous:
			previous = now
		case now == qemuWaits:
			j.wakeMigration(ctx)
		case now == libvirtWaits: // libvirt then ends the job, and resumes the guest
			act(ctx, j.conn, j.limits.ask, j.name, pauseForJob)
		}
	}
}

// pauseForJob pauses a running guest. If its job has ended meanwhile, libvirt counts that as a user's pause, which
// nobody else would end.
func pauseForJob(d *libvirt.Domain) error {
	if err := d.Suspend(); err != nil {
		return err
	}
	state, reason, err := d.GetState()
	if err == nil && state == libvirt.DOMAIN_PAUSED && reason == int(libvirt.DOMAIN_PAUSED_USER) {
		return d.Resume()
	}
	return err
}

// wakeMigration sends continueCancelled, and returns QEMU's reply.
func (j *job) wakeMigration(ctx context.Context) (string, error) {
	return onDomain(ctx, j.conn, j.limits.ask, j.name, func(d *libvirt.Domain) (string, error) {
		return d.QemuMonitorCommand(continueCancelled, libvirt.DOMAIN_QEMU_MONITOR_COMMAND_DEFAULT)
	})
}
