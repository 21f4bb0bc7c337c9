package hypervisor

import (
	"context"
	"errors"
	"fmt"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// domainJobs are the long operations, other than a migration, that keep a domain locked.
var domainJobs = map[libvirt.DomainJobOperationType]string{
	libvirt.DOMAIN_JOB_OPERATION_BACKUP: "a backup", libvirt.DOMAIN_JOB_OPERATION_DUMP: "a memory dump",
	libvirt.DOMAIN_JOB_OPERATION_SNAPSHOT: "a snapshot", libvirt.DOMAIN_JOB_OPERATION_SAVE: "a save",
}

var blockJobs = map[libvirt.DomainBlockJobType]string{
	libvirt.DOMAIN_BLOCK_JOB_TYPE_PULL: "pull", libvirt.DOMAIN_BLOCK_JOB_TYPE_COPY: "copy", libvirt.DOMAIN_BLOCK_JOB_TYPE_BACKUP: "backup",
	libvirt.DOMAIN_BLOCK_JOB_TYPE_COMMIT: "commit", libvirt.DOMAIN_BLOCK_JOB_TYPE_ACTIVE_COMMIT: "commit",
}

// Job implements readiness.Libvirt.
func (i inventory) Job(ctx context.Context, vm string) (string, error) {
	if m, _, _ := i.h.lookup(ctx, i.c, vm); m.Forgotten() {
		return errForgotten.Error(), nil
	}
	if err := i.h.checkOpenDisks(ctx, i.c, vm); err != nil {
		return err.Error(), nil
	}
	return blockingJob(ctx, i.c, vm)
}

// Busy describes the libvirt job or the frozen file systems of a VM. It returns "" if there are none.
func (h *Host) Busy(ctx context.Context, name string) (string, error) {
	m, c, err := h.findVM(ctx, name)
	if err != nil || !m.Running || m.Forgotten() {
		return "", err
	}
	_, err = blockingJob(ctx, c, name)
	if busy, ok := errors.AsType[cluster.BusyError](err); ok {
		return string(busy), nil
	}
	return "", err
}

// blockingJob describes the pause that prevents the migration of a running VM, with the remedy. If the obstacle is
// a job or a freeze, which ends by itself, it returns a cluster.BusyError instead.
func blockingJob(ctx context.Context, c *conn, vm string) (string, error) {
	type state struct {
		paused bool
		domain domxml.Domain
	}
	found, err := query(ctx, c, vm+"/jobs", withDomain(vm, func(d *libvirt.Domain) (s state, err error) {
		stats, err := d.GetJobStats(0)
		if err != nil {
			return s, err
		}
		if stats.Type != libvirt.DOMAIN_JOB_NONE {
			if name := domainJobs[stats.Operation]; name != "" && stats.OperationSet {
				return s, cluster.BusyError(fmt.Sprintf("%s is running; wait for it, or end it with 'virsh domjobabort %s'", name, vm))
			}
			return s, nil
		}
		if s.domain, err = liveDomain(d); err != nil {
			return s, err
		}
		if job := blockJob(d, vm, s.domain.Disks); job != "" {
			return s, cluster.BusyError(job)
		}
		s.paused = pausedSinceArrival(d, s.domain.Disks)
		return s, nil
	}))
	switch {
	case err != nil:
		// An unsupported query is not an error. Neither is ERR_OPERATION_INVALID, which means that the VM has
		// stopped.
		return "", ignore(ignore(err, libvirt.ERR_NO_SUPPORT), libvirt.ERR_OPERATION_INVALID)
	case found.paused:
		return fmt.Sprintf("the VM is paused and has not run on this node, so a migration could crash QEMU; run 'virsh resume %s' there or 'clusvcadm --resume vm:%[1]s' first", vm), nil
	case found.domain.AgentConnected():
		if frozen, _ := isFrozen(ctx, c, vm); frozen { // an agent that does not answer delays no move
			return "", cluster.BusyError(fmt.Sprintf("its file systems are frozen; wait for the backup, or run 'virsh domfsthaw %s'", vm))
		}
	}
	return "", nil
}

func liveDomain(d *libvirt.Domain) (domxml.Domain, error) {
	text, err := d.GetXMLDesc(0)
	if err != nil {
		return domxml.Domain{}, err
	}
	return domxml.Parse(text)
}

// EndJobs aborts the libvirt jobs of a VM and thaws it, for a migration that cannot wait. The guest keeps its
// current images. The migration reports whatever remains.
func (h *Host) EndJobs(ctx context.Context, name string) {
	ctx, cancel := withLimit(ctx, h.limits.resolve)
	defer cancel()
	for c := h.at(name)[0]; ctx.Err() == nil; wait.Sleep(ctx, h.limits.again) {
		busy, _ := h.Busy(ctx, name)
		if busy == "" {
			return
		}
		h.note(name, "the VM must leave this node now, so its backup or block job is ended: "+busy)
		act(ctx, c, h.limits.ask, name, func(d *libvirt.Domain) error {
			d.AbortJob() // each of these calls fails if there is no such job
			domain, err := liveDomain(d)
			for _, disk := range domain.Disks {
				d.BlockJobAbort(disk.Target.Dev, libvirt.DOMAIN_BLOCK_JOB_ABORT_ASYNC)
			}
			return err
		})
		h.thaw(ctx, c, name, h.limits.monitor)
	}
}

func blockJob(d *libvirt.Domain, vm string, disks []domxml.Disk) string {
	for _, disk := range disks {
		// libvirt rejects the query for disks that cannot have a job.
		if info, err := d.GetBlockJobInfo(disk.Target.Dev, 0); err == nil && info != nil && blockJobs[info.Type] != "" {
			return fmt.Sprintf("a block %s job is running on disk %s; complete it, or end it with 'virsh blockjob %s %[2]s --abort'",
				blockJobs[info.Type], disk.Target.Dev, vm)
		}
	}
	return ""
}

// pausedSinceArrival reports whether a VM is paused and has not used its disks in this QEMU process. The
// disks of a VM that was migrated while paused stay inactive until the VM is resumed, and QEMU 7.2 aborts
// when another migration deactivates the disks again. libvirt does not show whether disks are inactive.
func pausedSinceArrival(d *libvirt.Domain, disks []domxml.Disk) bool {
	if state, _, err := d.GetState(); err != nil || state != libvirt.DOMAIN_PAUSED || len(disks) == 0 {
		return false
	}
	total, err := d.BlockStats("")
	return err == nil && total.RdReq == 0 && total.WrReq == 0
}
