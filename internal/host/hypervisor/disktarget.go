package hypervisor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/overwrite"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// PlanDiskMove completes a move of which only the disk and the target are known, or explains why it is impossible on
// this node. An empty mv.Disk selects the only writable disk.
//
// For the other nodes, it returns the VM's XML with `probe` as its only disk. That is the target device, or an empty
// file beside the target, which the caller must remove with RemoveProbe.
func (h *Host) PlanDiskMove(ctx context.Context, name string, mv cluster.DiskMove) (_ cluster.DiskMove, probe, probeXML string, _ error) {
	if busy, err := h.Busy(ctx, name); busy != "" || err != nil {
		return mv, "", "", cmp.Or(err, error(cluster.BusyError(busy)))
	}
	source, err := onMove(ctx, h, name, func(d *libvirt.Domain) (sourceDisk, error) { return readSourceDisk(d, mv.Disk) })
	if err == nil {
		err = h.checkInternalSnapshots(ctx, source.disk())
	}
	if err != nil {
		return mv, "", "", err
	}
	target, err := h.examineTarget(ctx, mv.To)
	disk := source.disk()
	planned := mv
	planned.Disk, planned.From, planned.Size = disk.Target.Dev, domxml.DisksOf(source.live.String())[source.index].Source, source.size
	planned.Device, planned.Format, probe = string(target.Device), targetFormat(mv.To, target.IsDevice, disk.Driver.Type), mv.To
	switch {
	case err != nil:
	case target.IsDevice && target.Size < source.size:
		err = fmt.Errorf("%s has %d bytes, but disk %s has %d", mv.To, target.Size, planned.Disk, source.size)
	case target.IsDevice:
	case target.Exists:
		err = fmt.Errorf("%s %w; choose another name, or delete it if a failed move has left it and no VM uses it", mv.To, overwrite.ErrExists)
	case cluster.InDev(mv.To):
		err = fmt.Errorf("the device %s does not exist on %s; activate it there first", mv.To, h.node)
	default:
		probe = filepath.Join(filepath.Dir(mv.To), probePrefix+rand.Text())
		if err = h.checkSpace(ctx, mv.To, requiredSpace(ctx, source)); err == nil {
			err = h.createImage(ctx, probe, planned.From)
		}
	}
	if err != nil {
		return mv, "", "", err
	}
	for i := range slices.Backward(source.live.Disks) {
		if i != source.index {
			source.live.DetachDisk(i)
		}
	}
	err = source.live.ReplaceImage(0, domxml.ImageXML(probe, "raw", target.IsDevice, 0))
	return planned, probe, source.live.String(), err
}

const probePrefix = ".cmand-probe-"

// RemoveProbe removes the file that PlanDiskMove has created, if any.
func (h *Host) RemoveProbe(ctx context.Context, probe string) {
	if strings.HasPrefix(filepath.Base(probe), probePrefix) {
		h.discardTarget(ctx, probe, "") // an empty file is harmless
	}
}

type sourceDisk struct {
	live             *domxml.Document
	index            int
	size, allocation uint64
}

func readSourceDisk(d *libvirt.Domain, target string) (s sourceDisk, _ error) {
	text, err := d.GetXMLDesc(0)
	if err == nil {
		s.live, err = domxml.Open(text)
	}
	metadata, metadataErr := readMetadata(d)
	if err = cmp.Or(err, metadataErr); err != nil {
		return s, err
	}
	var writable []string
	for _, disk := range s.live.Disks {
		if disk.Durable() {
			writable = append(writable, disk.Target.Dev)
		}
	}
	if target == "" && len(writable) == 1 {
		target = writable[0]
	}
	if !slices.Contains(writable, target) {
		return s, fmt.Errorf("name one of the VM's writable disks with --disk: %s", cmp.Or(strings.Join(writable, ", "), "it has none"))
	}
	s.index = s.live.DiskIndex(target)
	switch disk := s.live.Disks[s.index]; {
	case bool(disk.Shareable):
		return s, fmt.Errorf("disk %s is shareable, and other VMs would keep the old image", target)
	case disk.Device == "lun":
		return s, fmt.Errorf("disk %s passes a LUN through to the guest", target)
	case disk.Encrypted():
		return s, fmt.Errorf("disk %s is encrypted, and the copy would not be", target)
	case len(metadata.Snapshots) > 0:
		return s, fmt.Errorf("the copy would lack the snapshot %s; delete the VM's snapshots first", metadata.Snapshots[0].Name)
	}
	info, err := d.GetBlockInfo(target, 0)
	if err == nil {
		s.size, s.allocation = info.Capacity, info.Allocation
	}
	return s, err
}

// targetFormat returns the format of a new image. A device is raw, because qcow2 can outgrow it.
func targetFormat(path string, isDevice bool, source string) string {
	switch extension := filepath.Ext(path); {
	case isDevice || extension == ".raw":
		return "raw"
	case extension == ".qcow2" || source != "raw":
		return "qcow2"
	}
	return "raw"
}

// createImage creates an empty file with the owner and mode of the image `like`, if that is a file. They matter
// where libvirt does not change the owner itself.
func (h *Host) createImage(ctx context.Context, path, like string) error {
	_, err := onStorage(ctx, h, filepath.Dir(path), func() (none struct{}, _ error) {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return none, fmt.Errorf("cannot create a file in %s: %w", filepath.Dir(path), errors.Unwrap(err))
		}
		if st := new(unix.Stat_t); unix.Stat(like, st) == nil && st.Mode&unix.S_IFMT == unix.S_IFREG {
			f.Chmod(fs.FileMode(st.Mode).Perm()) // QEMU reports it if it cannot open the file
			f.Chown(int(st.Uid), int(st.Gid))
		}
		return none, f.Close()
	})
	return err
}

// diskTarget is what this node finds at the target of a move.
type diskTarget struct {
	Exists, IsDevice bool
	Size             uint64 // of a device, in bytes
	Device           blockdev.ID
}

func (h *Host) examineTarget(ctx context.Context, path string) (diskTarget, error) {
	return onStorage(ctx, h, path, func() (t diskTarget, _ error) {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return t, nil
		}
		number := blockdev.Number(path)
		if t.Exists, t.IsDevice = true, number != ""; !t.IsDevice {
			return t, nil
		}
		f, err := os.Open(path)
		if err != nil {
			return t, err
		}
		defer f.Close()
		size, err := f.Seek(0, io.SeekEnd)
		t.Size, t.Device = uint64(size), blockdev.Numbered("", number).ID()
		return t, err
	})
}

// checkInternalSnapshots returns an error if an image has snapshots that libvirt does not know.
func (h *Host) checkInternalSnapshots(ctx context.Context, disk domxml.Disk) error {
	if disk.Driver.Type != "qcow2" {
		return nil
	}
	header, _ := onStorage(ctx, h, disk.Image(), func() (readiness.Qcow2, error) { return readiness.ReadQcow2(diskuse.Resolve(disk.Image())) })
	if header.Snapshots == 0 { // also for an image that only QEMU can read
		return nil
	}
	return fmt.Errorf("the copy would lack the snapshots inside %s; list them with 'qemu-img snapshot -U -l', and delete them while the VM is disabled", disk.Image())
}

// BeforeDeviceCopy installs the last check before a disk move writes to a device. Call it before the first move.
func (h *Host) BeforeDeviceCopy(check func(ctx context.Context, service string, mv cluster.DiskMove) error) {
	h.proveTarget = check
}

// discardTarget removes a file that a move has created. On a device, it erases the signatures that the move has
// copied, so that the move can be repeated. `id` is the identity of that device, whose name may since have passed to
// another one.
func (h *Host) discardTarget(ctx context.Context, path, id string) error {
	_, err := onStorage(ctx, h, path, func() (string, error) {
		if info, err := os.Stat(path); err == nil && info.Mode().Type() == fs.ModeDevice {
			if found := blockdev.Numbered("", blockdev.Number(path)).ID(); id != "" && string(found) != id {
				return "", fmt.Errorf("%s is no longer the device with the copy (%s)", path, id)
			}
			_, err := storage.LocalShell(ctx, "wipefs --all "+cluster.ShellWord(path))
			return "", errors.Join(err, overwrite.Probe{Path: path}.Write(nil, 0))
		}
		return "", os.Remove(path)
	})
	return err
}
