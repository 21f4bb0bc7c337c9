package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// These are the steps of a disk move, whose order package local decides.

const (
	copyPoll   = 50 * time.Millisecond
	switchPoll = 10 * time.Millisecond
	// maxBacklog is the number of uncopied bytes with which the guest may be paused.
	maxBacklog = 8 << 20
)

// movingDisk is the state of the disk of a move.
type movingDisk struct {
	domainID    string // empty if the VM does not run
	copies      bool   // a block job copies the disk to the target
	ready       bool   // that job can pivot
	moved       bool   // the target is the disk's image
	done, total uint64
}

// onMove runs the libvirt calls of a VM's move one at a time. No state is therefore read while an abandoned call,
// such as a pivot, can still change it.
func onMove[T any](ctx context.Context, h *Host, name string, f func(*libvirt.Domain) (T, error)) (T, error) {
	return queryWithin(ctx, h.at(name)[0].state, h.limits.abort, name+"/move", withDomain(name, f))
}

func (h *Host) actOnMove(ctx context.Context, name string, f func(*libvirt.Domain) error) error {
	_, err := onMove(ctx, h, name, func(d *libvirt.Domain) (struct{}, error) { return struct{}{}, f(d) })
	return err
}

// awaitDisk polls the disk of a move until `reached` returns true. It outlasts a restart of libvirtd.
func (h *Host) awaitDisk(ctx context.Context, name string, mv cluster.DiskMove, interval time.Duration, reached func(movingDisk) bool) (movingDisk, error) {
	read := func(d *libvirt.Domain) (disk movingDisk, _ error) {
		if info, err := d.GetBlockJobInfo(mv.Disk, 0); err == nil && info != nil {
			disk.done, disk.total = info.Cur, info.End
		}
		domain, err := liveDomain(d)
		disk.domainID = domain.ID
		if i := domain.DiskIndex(mv.Disk); i >= 0 {
			found := domain.Disks[i]
			disk.copies, disk.moved = found.MirrorPath() == mv.To, found.Path() == mv.To
			disk.ready = disk.copies && found.Mirror.Ready == "yes"
		}
		return disk, err
	}
	for {
		disk, err := retryQuery(ctx, h.limits.again, func() (movingDisk, error) { return onMove(ctx, h, name, read) })
		if err = ignore(err, libvirt.ERR_NO_DOMAIN); err != nil || reached(disk) {
			return disk, err
		}
		if err := wait.Sleep(ctx, interval); err != nil {
			return disk, err
		}
	}
}

// CopyDisk copies a disk until the copy follows the guest's writes. It continues a copy that an earlier cmand has
// begun, and leaves the job running if ctx ends.
func (h *Host) CopyDisk(ctx context.Context, name string, mv cluster.DiskMove, progress func(percent int)) error {
	j, err := h.readDiskJournal(name)
	if err == nil && j.Move.ID != mv.ID {
		j, err = h.beginCopy(ctx, name, mv)
	}
	if err != nil {
		return fmt.Errorf("cannot begin the copy: %w", err)
	}
	var full error
	disk, err := h.awaitDisk(ctx, name, mv, copyPoll, func(d movingDisk) bool {
		progress(int(100 * d.done / max(1, d.total)))
		if j.Required > 0 && !d.ready {
			full = h.checkSpace(ctx, mv.To, j.Required)
		}
		return d.ready || !d.copies || full != nil
	})
	if err == nil && !disk.ready {
		return cmp.Or(full, errCopyEnded)
	}
	if err != nil {
		return err
	}
	// The guest would be paused until the rest is copied, so let the job catch up first.
	if mv.Bandwidth > 0 {
		err = h.actOnMove(ctx, name, func(d *libvirt.Domain) error { return d.BlockJobSetSpeed(mv.Disk, 0, 0) })
	}
	ctx, cancel := withLimit(ctx, h.limits.resolve)
	defer cancel()
	h.awaitDisk(ctx, name, mv, switchPoll, func(d movingDisk) bool { return d.total <= d.done+maxBacklog }) // a timeout only lengthens the pause
	return err
}

var errCopyEnded = errors.New("the copy has failed or was aborted in libvirt; check that the target has enough free space")

func (h *Host) beginCopy(ctx context.Context, name string, mv cluster.DiskMove) (j diskJournal, _ error) {
	source, err := onMove(ctx, h, name, func(d *libvirt.Domain) (sourceDisk, error) { return readSourceDisk(d, mv.Disk) })
	if err != nil {
		return j, err
	}
	opened, err := h.borrowMirror(ctx, name, mv.To)
	defer opened()
	if err != nil {
		return j, err
	}
	target, err := h.examineTarget(ctx, mv.To)
	j = diskJournal{Move: mv, DomainID: source.live.ID, Sliced: target.Size > mv.Size}
	switch {
	case err != nil:
	case !target.IsDevice:
		j.Required, err = max(1, requiredSpace(ctx, source)), h.createImage(ctx, mv.To, mv.From)
	case h.proveTarget != nil:
		err = h.proveTarget(ctx, "vm:"+name, mv)
	}
	if err != nil {
		return j, err
	}
	if err := h.writeDiskJournal(name, j); err != nil {
		return j, errors.Join(err, h.discardTarget(ctx, mv.To, mv.Device))
	}
	flags := libvirt.DOMAIN_BLOCK_COPY_TRANSIENT_JOB
	if target.IsDevice {
		flags |= libvirt.DOMAIN_BLOCK_COPY_REUSE_EXT
	}
	var limit uint64
	if j.Sliced { // QEMU mirrors only between images of the same size
		limit = mv.Size
	}
	params := &libvirt.DomainBlockCopyParameters{BandwidthSet: mv.Bandwidth > 0, Bandwidth: mv.Bandwidth << 20}
	return j, h.actOnMove(ctx, name, func(d *libvirt.Domain) error {
		return d.BlockCopy(mv.Disk, domxml.ImageXML(mv.To, mv.Format, target.IsDevice, limit), params, flags)
	})
}

// SwitchDisk pauses the guest and switches it to the copy. Whatever the result, only EndDiskMove resumes it.
func (h *Host) SwitchDisk(ctx context.Context, name string, mv cluster.DiskMove) error {
	j, err := h.readDiskJournal(name)
	if err != nil {
		return err
	}
	m, err := onMove(ctx, h, name, readState)
	if err != nil {
		return err
	}
	if j.Move.Phase, j.Paused = cluster.DiskStoring, m.State == "running"; !j.Paused && !m.Suspended() {
		return fmt.Errorf("the VM is %s (%s)", m.State, m.Reason)
	}
	if err := h.writeDiskJournal(name, j); err != nil {
		return err
	}
	err = h.actOnMove(ctx, name, func(d *libvirt.Domain) error {
		if err := d.Suspend(); err != nil {
			return err
		}
		return d.BlockJobAbort(mv.Disk, libvirt.DOMAIN_BLOCK_JOB_ABORT_PIVOT)
	})
	if err != nil {
		return fmt.Errorf("cannot switch to the copy: %w", err)
	}
	return nil
}

// EndDiskMove aborts what remains of the copy, and resumes the guest. `recorded` is the disk's image in the durable
// record. The error is cluster.ErrDiskUnrecorded if the guest would resume on another image. After any error, the
// caller must repeat the call.
func (h *Host) EndDiskMove(ctx context.Context, name string, mv cluster.DiskMove, recorded string) (end cluster.DiskMoveEnd, _ error) {
	j, err := h.readDiskJournal(name)
	if err != nil || j.Move.ID != mv.ID {
		return end, err
	}
	ctx, cancel := withLimit(ctx, h.limits.abort)
	defer cancel()
	disk, err := h.awaitDisk(ctx, name, mv, switchPoll, func(d movingDisk) bool {
		if d.copies { // the next poll shows whether the request has worked
			h.actOnMove(ctx, name, func(d *libvirt.Domain) error { return d.BlockJobAbort(mv.Disk, 0) })
		}
		return !d.copies
	})
	if err != nil {
		return end, err
	}
	end.Stopped = disk.domainID != j.DomainID
	if end.Moved = disk.moved && !end.Stopped; end.Moved && !h.sameImage(ctx, name, recorded, mv.To) {
		return end, cluster.ErrDiskUnrecorded
	}
	if failedSwitch := j.Move.Phase == cluster.DiskStoring && !end.Moved; failedSwitch {
		ended, err := h.endLostSwitch(ctx, name, mv, end.Stopped)
		if err != nil {
			return end, err
		}
		end.Stopped = end.Stopped || ended
	}
	if j.Paused && !end.Stopped {
		if err := h.actOnMove(ctx, name, resumeSuspended); err != nil {
			return end, err
		}
	}
	if err := os.Remove(h.diskJournalFile(name)); err != nil {
		return end, err
	}
	switch {
	case end.Moved:
		if vm := h.volumes.of(name); vm != nil {
			vm.held.Store(false) // the next status check locks the new volume
		}
		end.Warning = h.DropBrokenCheckpoints(ctx, name)
		if j.Sliced {
			end.Warning = strings.TrimPrefix(end.Warning+"; "+mv.To+" is larger than the disk, which grows to that size at the VM's next start", "; ")
		}
	case !disk.moved && j.Move.Phase == cluster.DiskCopying && !end.Stopped:
		erased, err := h.borrowMirror(ctx, name, mv.To)
		defer erased()
		if err == nil {
			err = h.discardTarget(ctx, mv.To, mv.Device)
		}
		if err != nil {
			h.note(name, "cannot remove the incomplete copy: "+err.Error())
		}
	}
	return end, nil
}

func resumeSuspended(d *libvirt.Domain) error {
	m, err := readState(d)
	if err != nil || !m.Suspended() {
		return err
	}
	return d.Resume()
}

// sameImage reports whether a record's name for an image, which may be a pool volume, stands for a path.
func (h *Host) sameImage(ctx context.Context, name, recorded, path string) bool {
	if !strings.HasPrefix(recorded, domxml.VolumePrefix) {
		return recorded == path
	}
	same, _ := query(ctx, h.at(name)[0].state, name+"/image", func(_ context.Context, l *link) (bool, error) {
		pool, volume, _ := strings.Cut(strings.TrimPrefix(recorded, domxml.VolumePrefix), "/")
		device := h.poolDevice(l, domxml.Source{Pool: pool, Volume: volume})
		return l.canonicalImage(cmp.Or(device, recorded)) == l.canonicalImage(path), nil
	})
	return same
}
