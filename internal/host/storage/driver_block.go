package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// blockDriver handles the block devices that exist on this node.
type blockDriver struct{}

func (blockDriver) name() string { return "block" }

func (blockDriver) locate(ctx context.Context, s *Survey, d domxml.Disk) (Location, bool) {
	device, ok := s.device(ctx, d.Path())
	if !ok {
		return Location{}, false
	}
	l := Location{Readable: true, Targets: append(device.targets(s.Root), device.replicas()...)}
	if device.isLocal(deviceNumbered(s.Root, s.mountOf("/").Number)) {
		l.Local = "the local disk /dev/" + device.disks()[0].name()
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
func (s *Survey) device(ctx context.Context, path string) (blockDevice, bool) {
	file := s.lookUp(ctx, path)
	if file.err != nil || file.mode != unix.S_IFBLK {
		return "", false
	}
	return deviceNumbered(s.Root, fmt.Sprintf("%d:%d", unix.Major(file.device), unix.Minor(file.device))), true
}

// DeviceID returns an identifier of the block device at a path that is the same on all nodes. It returns
// "" for other files, and for a device without a UUID or WWID.
func (s *Survey) DeviceID(ctx context.Context, path string) string {
	d, _ := s.device(ctx, path)
	return d.id()
}

// blockDevice is the sysfs directory of a device. The empty string means no device.
type blockDevice string

func deviceAt(link string) blockDevice {
	dir, _ := filepath.EvalSymlinks(link)
	return blockDevice(dir)
}

// deviceNumbered finds a device by major:minor.
func deviceNumbered(root, number string) blockDevice {
	if number == "" {
		return ""
	}
	return deviceAt(root + "/sys/dev/block/" + number)
}

func (d blockDevice) name() string { return filepath.Base(string(d)) }

func (d blockDevice) attribute(name string) string {
	text, _ := os.ReadFile(string(d) + "/" + name)
	return strings.TrimSpace(string(text))
}

// wwidPrefixes maps prefixes of device identifiers to their replacements, to match multipath's format.
var wwidPrefixes = map[string]string{"naa.": "3", "eui.": "2", "mpath-": ""}

func (d blockDevice) id() string {
	if number := d.attribute("partition"); number != "" {
		if whole := blockDevice(filepath.Dir(string(d))).id(); whole != "" {
			return whole + " partition " + number
		}
	}
	id := cmp.Or(d.attribute("dm/uuid"), d.attribute("wwid"), d.attribute("device/wwid"))
	for prefix, replacement := range wwidPrefixes {
		if rest, ok := strings.CutPrefix(id, prefix); ok {
			return replacement + rest
		}
	}
	return id
}

func (d blockDevice) slaves() (below []blockDevice) {
	entries, _ := os.ReadDir(string(d) + "/slaves")
	for _, e := range entries {
		below = append(below, deviceAt(string(d)+"/slaves/"+e.Name()))
	}
	return below
}

var (
	// unprobed matches the devices for which a failed or concurrent read is part of normal operation.
	unprobed = regexp.MustCompile(`^(drbd|sr|fd)\d`)
	// redundant matches the RAID or mirror legs of a logical volume, which survives the loss of one leg.
	redundant = regexp.MustCompile(`_[rm]image_\d+$`)
)

// targets returns the devices to probe for d. For a logical volume the targets are the physical volumes. All
// volumes on a disk then share one probe, and the probe never prevents LVM from deactivating a volume. A RAID
// or mirror volume, and a device that is not a logical volume, is its own target. DRBD, CD-ROM and floppy
// devices have no target, and neither has a device without a node in /dev.
func (d blockDevice) targets(root string) (all []Target) {
	if d == "" || unprobed.MatchString(d.name()) {
		return nil
	}
	isLeg := func(b blockDevice) bool { return redundant.MatchString(b.attribute("dm/name")) }
	if below := d.slaves(); strings.HasPrefix(d.attribute("dm/uuid"), "LVM-") && !slices.ContainsFunc(below, isLeg) {
		for _, b := range below {
			all = append(all, b.targets(root)...)
		}
		return all
	}
	path := "/dev/" + strings.ReplaceAll(d.name(), "!", "/")
	if _, err := os.Lstat(root + path); err != nil {
		return nil // there is nothing to probe; in a container, /dev lacks some devices
	}
	name := path
	if mapped := d.attribute("dm/name"); mapped != "" {
		name = "/dev/mapper/" + mapped
	}
	return []Target{{cluster.Need{Kind: cluster.NeedDevice, Name: name}, "block", path}}
}

// disks returns the whole disks below partitions, device mapper and software RAID.
func (d blockDevice) disks() (all []blockDevice) {
	if d == "" {
		return nil
	}
	if d.attribute("partition") != "" {
		d = blockDevice(filepath.Dir(string(d)))
	}
	if !strings.HasPrefix(d.name(), "dm-") && !strings.HasPrefix(d.name(), "md") {
		return []blockDevice{d}
	}
	for _, b := range d.slaves() {
		all = append(all, b.disks()...)
	}
	return all
}

// localBus matches the sysfs paths of disks that only one host can reach. SAS, virtio and
// loop devices are not among them, because they can be shared.
var localBus = regexp.MustCompile(`/(ata\d+|usb\d+|mmc_host|z?ram\d+$)|/pci[^/]+/.*/nvme/`)

// isLocal reports whether all disks below the device are on a local bus or hold the root file system.
// `system` is the device of the root file system.
func (d blockDevice) isLocal(system blockDevice) bool {
	disks, own := d.disks(), system.disks()
	mayBeShared := func(b blockDevice) bool { return !localBus.MatchString(string(b)) && !slices.Contains(own, b) }
	return len(disks) > 0 && !slices.ContainsFunc(disks, mayBeShared)
}
