package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// blockDriver handles the block devices that exist on this node.
type blockDriver struct{}

func (blockDriver) name() string { return "block" }

func (blockDriver) locate(ctx context.Context, s *Survey, d domxml.Disk) (Location, bool) {
	device, ok := s.device(ctx, d.Path())
	if !ok {
		return Location{}, false
	}
	l := Location{Readable: true, Targets: append(targetsOf(device, s.Root), replicasOf(device)...)}
	l.Device, l.Size, l.Multipath = device.ID(), device.Size(), device.Multipath()
	if lvm.Locked(s.Root, device) {
		l.Targets = locked(l.Targets)
	}
	if isLocal(device, blockdev.Numbered(s.Root, s.mountOf("/").Number)) {
		l.Local = "the local disk /dev/" + disksOf(device)[0].Name()
		l.Origin = onThisHost(string(l.Device))
	}
	return l, true
}

func (blockDriver) probe(_ context.Context, root string, t Target) error {
	_, err := readUncached(root + t.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Outage{t, cluster.Failing, "has disappeared"}
	}
	return classify(t, err)
}

// device returns the block device at a path, and whether there is one.
func (s *Survey) device(ctx context.Context, path string) (blockdev.Device, bool) {
	file := s.lookUp(ctx, path)
	if file.err != nil || file.mode != unix.S_IFBLK {
		return "", false
	}
	return blockdev.Numbered(s.Root, fmt.Sprintf("%d:%d", unix.Major(file.device), unix.Minor(file.device))), true
}

// DeviceID returns the identity of the block device at a path. It returns "" for other files.
func (s *Survey) DeviceID(ctx context.Context, path string) blockdev.ID {
	d, _ := s.device(ctx, path)
	return d.ID()
}

var (
	// unprobed matches the devices for which a failed or concurrent read is part of normal operation.
	unprobed = regexp.MustCompile(`^(drbd|sr|fd)\d`)
	// redundant matches the RAID or mirror legs of a logical volume, which survives the loss of one leg.
	redundant = regexp.MustCompile(`_[rm]image_\d+$`)
)

// targetsOf returns the devices to probe for d. For a logical volume the targets are the physical volumes. All
// volumes on a disk then share one probe, and the probe never prevents LVM from deactivating a volume. A RAID
// or mirror volume, and a device that is not a logical volume, is its own target. DRBD, CD-ROM and floppy
// devices have no target, and neither has a device without a node in /dev.
func targetsOf(d blockdev.Device, root string) (all []Target) {
	if d == "" || unprobed.MatchString(d.Name()) {
		return nil
	}
	isLeg := func(b blockdev.Device) bool { return redundant.MatchString(b.Attribute("dm/name")) }
	if below := d.Slaves(); strings.HasPrefix(d.Attribute("dm/uuid"), "LVM-") && !slices.ContainsFunc(below, isLeg) {
		for _, b := range below {
			all = append(all, targetsOf(b, root)...)
		}
		return all
	}
	path := "/dev/" + strings.ReplaceAll(d.Name(), "!", "/")
	if _, err := os.Lstat(root + path); err != nil {
		return nil // there is nothing to probe; in a container, /dev lacks some devices
	}
	name := path
	if mapped := d.Attribute("dm/name"); mapped != "" {
		name = "/dev/mapper/" + mapped
	}
	return []Target{{Need: cluster.Need{Kind: cluster.NeedDevice, Name: name}, Driver: "block", Path: path}}
}

// disksOf returns the whole disks below partitions, device mapper and software RAID.
func disksOf(d blockdev.Device) (all []blockdev.Device) {
	if d == "" {
		return nil
	}
	d = d.Whole()
	if !strings.HasPrefix(d.Name(), "dm-") && !strings.HasPrefix(d.Name(), "md") {
		return []blockdev.Device{d}
	}
	for _, b := range d.Slaves() {
		all = append(all, disksOf(b)...)
	}
	return all
}

// localBus matches the sysfs paths of disks that only one host can reach. SAS, virtio and
// loop devices are not among them, because they can be shared.
var localBus = regexp.MustCompile(`/(ata\d+|usb\d+|mmc_host|z?ram\d+$)|/pci[^/]+/.*/nvme/`)

// isLocal reports whether all disks below the device are on a local bus or hold the root file system.
// `system` is the device of the root file system.
func isLocal(d blockdev.Device, system blockdev.Device) bool {
	disks, own := disksOf(d), disksOf(system)
	mayBeShared := func(b blockdev.Device) bool { return !localBus.MatchString(string(b)) && !slices.Contains(own, b) }
	return len(disks) > 0 && !slices.ContainsFunc(disks, mayBeShared)
}
