package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// DropBrokenCheckpoints deletes the checkpoints of a running VM whose bitmaps are lost, as after a crash. libvirt can
// neither use nor delete them, which fails even a full backup. The result describes them, or is empty.
func (h *Host) DropBrokenCheckpoints(ctx context.Context, name string) string {
	dropped, err := onState(ctx, h.at(name)[0], name, withDomain(name, func(d *libvirt.Domain) (dropped []vmrecord.Snapshot, err error) {
		present, err := readMetadata(d)
		if len(present.Checkpoints) == 0 {
			return nil, err
		}
		stored, _ := h.validated.Load(name)
		known, _ := stored.([]string)
		run, intact := runKey(d), []string{}
		defer func() { h.validated.Store(name, intact) }()
		for _, c := range slices.Backward(present.Checkpoints) {
			created, _ := domxml.SnapshotOf(c.XML)
			key := fmt.Sprintln(run, c.Name, created)
			if slices.Contains(known, key) {
				intact = append(intact, key)
				continue
			}
			// The validation lists QEMU's block nodes, which crashes QEMU 7.2 while a backup opens its scratch file.
			if job, jobErr := d.GetJobInfo(); jobErr != nil || job.Type != libvirt.DOMAIN_JOB_NONE {
				continue
			}
			valid, verdict := d.CreateCheckpointXML(c.XML, libvirt.DOMAIN_CHECKPOINT_CREATE_REDEFINE|libvirt.DOMAIN_CHECKPOINT_CREATE_REDEFINE_VALIDATE)
			if verdict == nil {
				valid.Free()
				intact = append(intact, key)
			} else if hasCode(verdict, libvirt.ERR_CHECKPOINT_INCONSISTENT) {
				dropped, err = slices.Insert(dropped, 0, c), errors.Join(err, dropCheckpoint(d, c.XML))
			}
		}
		if len(dropped) > 0 {
			h.broken.Store(name, dropped) // here, because CompleteArrival may be waiting for this call
		}
		return dropped, err
	}))
	if err != nil {
		h.note(name, "cannot check the backup checkpoints: "+err.Error())
	}
	if len(dropped) == 0 {
		return ""
	}
	var names []string
	for _, c := range dropped {
		names = append(names, c.Name)
	}
	text := "the next backup must be a full one, because these checkpoints have lost their bitmaps: " + strings.Join(names, ", ")
	h.note(name, text)
	return text
}

// runKey changes whenever a domain can have lost bitmaps: with its QEMU process, and with its images.
func runKey(d *libvirt.Domain) string {
	live, _ := liveDomain(d) // after an error, the key differs from that of any running domain
	key := live.ID
	for _, image := range live.Images() {
		key += " " + image.Image()
	}
	return key
}

// withoutBroken omits the checkpoints that this node has just dropped, and that the VM's record may still have. Backup
// tools reuse names, so the creation times must match too.
func (h *Host) withoutBroken(name string, checkpoints []vmrecord.Snapshot) []vmrecord.Snapshot {
	stored, _ := h.broken.Load(name)
	broken, _ := stored.([]vmrecord.Snapshot)
	return slices.DeleteFunc(slices.Clone(checkpoints), func(c vmrecord.Snapshot) bool {
		created, _ := domxml.SnapshotOf(c.XML)
		return slices.ContainsFunc(broken, func(b vmrecord.Snapshot) bool {
			at, _ := domxml.SnapshotOf(b.XML)
			return b.Name == c.Name && at == created
		})
	})
}

// dropCheckpoint deletes a checkpoint one disk at a time. libvirt deletes no bitmap if one is missing, and a bitmap
// that remains would block a new checkpoint with the same name.
func dropCheckpoint(d *libvirt.Domain, text string) error {
	for _, part := range domxml.SplitCheckpoint(text) {
		c, err := d.CreateCheckpointXML(part, libvirt.DOMAIN_CHECKPOINT_CREATE_REDEFINE)
		if err != nil {
			return err
		}
		if c.Delete(0) != nil {
			err = c.Delete(libvirt.DOMAIN_CHECKPOINT_DELETE_METADATA_ONLY)
		}
		if c.Free(); err != nil {
			return err
		}
	}
	return nil
}
