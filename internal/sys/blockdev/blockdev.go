// Package blockdev reads from sysfs what a block device is, and what it is built on. It never accesses the device,
// so it works while the storage hangs. `root` is the prefix of /sys, and is empty except in tests.
package blockdev

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Device is the sysfs directory of a device. The empty string means no device.
type Device string

// Number returns MAJOR:MINOR of the block device at a path, or "". A path outside /dev can block.
func Number(path string) string {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// Numbered finds a device by MAJOR:MINOR.
func Numbered(root, number string) Device {
	if number == "" {
		return ""
	}
	return At(root + "/sys/dev/block/" + number)
}

// Named finds a device by its path in /dev. Any other path names no device, so Named never blocks.
func Named(root, path string) Device {
	if !strings.HasPrefix(path, "/dev/") {
		return ""
	}
	return Numbered(root, Number(path))
}

// At returns the device to which a link in sysfs leads.
func At(link string) Device {
	dir, _ := filepath.EvalSymlinks(link)
	return Device(dir)
}

// Name returns the kernel's name, such as sda or dm-3.
func (d Device) Name() string { return filepath.Base(string(d)) }

// Attribute returns the content of a file in the device's directory, or "".
func (d Device) Attribute(name string) string {
	if d == "" {
		return ""
	}
	text, _ := os.ReadFile(string(d) + "/" + name)
	return strings.TrimSpace(string(text))
}

func (d Device) linked(dir string) (all []Device) {
	entries, _ := os.ReadDir(filepath.Join(string(d), dir))
	for _, e := range entries {
		all = append(all, At(filepath.Join(string(d), dir, e.Name())))
	}
	return all
}

// Slaves returns the devices that a device-mapper or RAID device is built on.
func (d Device) Slaves() []Device { return d.linked("/slaves") }

// Whole returns the disk of a partition, or else the device itself.
func (d Device) Whole() Device {
	if d.Attribute("partition") == "" {
		return d
	}
	return Device(filepath.Dir(string(d)))
}

// Stack returns the device and all devices below it, such as the disk of a partition or the paths of a multipath map.
func (d Device) Stack() []Device {
	if d == "" {
		return nil
	}
	all, lower := []Device{d}, d.Slaves()
	if whole := d.Whole(); whole != d {
		lower = append(lower, whole)
	}
	for _, next := range lower {
		all = append(all, next.Stack()...)
	}
	return all
}

// Overlaps reports whether two devices are the same, or one is built on the other.
func (d Device) Overlaps(other Device) bool {
	return slices.Contains(d.Stack(), other) || slices.Contains(other.Stack(), d) || d.ID().Overlaps(other.ID())
}

// IsMultipath reports whether the device is a multipath map.
func (d Device) IsMultipath() bool { return strings.HasPrefix(d.Attribute("dm/uuid"), "mpath-") }

// Multipath returns the name in /dev/disk/by-id to use instead of a device that is one path of a multipath map, or a
// partition of such a path. It returns "" for other devices.
func (d Device) Multipath() string {
	for _, holder := range d.Whole().linked("/holders") {
		if !holder.IsMultipath() {
			continue
		}
		if number := d.Attribute("partition"); number != "" {
			return "/dev/disk/by-id/dm-uuid-part" + number + "-" + holder.Attribute("dm/uuid")
		}
		return "/dev/disk/by-id/dm-uuid-" + holder.Attribute("dm/uuid")
	}
	return ""
}
