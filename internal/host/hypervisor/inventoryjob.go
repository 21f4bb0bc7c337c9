package hypervisor

import (
	"context"
	"fmt"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/domxml"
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
	return blockingJob(ctx, i.c, vm)
}

// blockingJob describes the job or pause that prevents the migration of a running VM, with the remedy. It
// returns "" if there is none.
func blockingJob(ctx context.Context, c *conn, vm string) (string, error) {
	job, err := onDomain(ctx, c, c.limits.ask, vm, func(d *libvirt.Domain) (string, error) {
		stats, err := d.GetJobStats(0)
		if err != nil {
			return "", err
		}
		if stats.Type != libvirt.DOMAIN_JOB_NONE {
			if name := domainJobs[stats.Operation]; name != "" && stats.OperationSet {
				return fmt.Sprintf("%s is running; wait for it, or end it with 'virsh domjobabort %s'", name, vm), nil
			}
			return "", nil
		}
		text, err := d.GetXMLDesc(0)
		if err != nil {
			return "", err
		}
		domain, err := domxml.Parse(text)
		if pausedSinceArrival(d, domain.Disks) {
			return fmt.Sprintf("the VM is paused and has not run on this node, so a migration could crash QEMU; run 'virsh resume %s' first", vm), nil
		}
		return blockJob(d, vm, domain.Disks), err
	})
	// An unsupported query is not an error. Neither is ERR_OPERATION_INVALID, which means that the VM has
	// stopped.
	return job, ignore(ignore(err, libvirt.ERR_NO_SUPPORT), libvirt.ERR_OPERATION_INVALID)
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
