package domxml

import (
	"slices"
	"strconv"

	"fangnetz/internal/model/cluster"
)

// LeftOut reports whether the drive of a running guest is empty because its start lacked the medium. libvirt then keeps
// the startupPolicy, whereas virsh removes it with an ejected medium.
func (d Disk) LeftOut() bool { return d.Image() == "" && d.Source.Policy != "" }

// BootsFromDisk reports whether the firmware tries a hard disk before any drive that has a medium.
func (d *Domain) BootsFromDisk() bool {
	drives := slices.DeleteFunc(slices.Clone(d.Disks), func(e Disk) bool { return e.Image() == "" })
	if slices.ContainsFunc(d.Disks, func(e Disk) bool { return e.bootOrder() > 0 }) {
		drives = slices.DeleteFunc(drives, func(e Disk) bool { return e.bootOrder() == 0 })
		return len(drives) > 0 && slices.MinFunc(drives, func(a, b Disk) int { return a.bootOrder() - b.bootOrder() }).bootClass() == "hd"
	}
	has := func(class string) bool {
		return slices.ContainsFunc(drives, func(e Disk) bool { return e.bootClass() == class })
	}
	for _, boot := range d.OS.Boot {
		if has(boot.Dev) {
			return boot.Dev == "hd"
		}
	}
	return len(d.OS.Boot) == 0 && has("hd")
}

func (d Disk) bootOrder() int {
	n, _ := strconv.Atoi(d.Boot.Order) // libvirt refuses any other text
	return n
}

// bootClass returns the name of a drive's kind in <os><boot>.
func (d Disk) bootClass() string {
	switch d.Device {
	case "cdrom":
		return "cdrom"
	case "floppy":
		return "fd"
	}
	return "hd"
}

// Dispensable reports whether the VM may start without one of its disks, if that has been deleted: the disk is a CD
// image in a file, and its startupPolicy is optional. Without a policy, the VM must boot from another disk.
func (d *Domain) Dispensable(disk Disk) bool {
	inFile := disk.Source.Volume != "" || disk.Source.File != "" && !cluster.InDev(disk.Source.File)
	if disk.Device != "cdrom" || !inFile {
		return false
	}
	return disk.Source.Policy == "optional" || disk.Source.Policy == "" && d.BootsFromDisk()
}

// Eject empties the drives that hold one of some images, if they are Dispensable. It reports whether there was one.
func (d *Document) Eject(images []string) (changed bool) {
	for i, disk := range d.Disks {
		if slices.Contains(images, disk.Image()) && d.Dispensable(disk) {
			emptyDrive(d.disk(i))
			child(d.disk(i), "source").CreateAttr("startupPolicy", "optional") // see Disk.LeftOut
			changed = true
		}
	}
	if changed {
		d.reparse()
	}
	return changed
}
