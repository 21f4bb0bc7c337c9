package domxml

import "github.com/beevik/etree"

// NoMedium is the content of an empty drive. One whose tray the guest has opened keeps its medium, because a reset closes it.
const NoMedium = "empty"

// Content returns the image that the guest finds at a target, or NoMedium. It returns "" if there is no such drive.
func (d *Domain) Content(target string) string {
	switch i := d.DiskIndex(target); {
	case i < 0:
		return ""
	case d.Disks[i].Image() == "":
		return NoMedium
	default:
		return d.Disks[i].Image()
	}
}

// SetDrive gives a target the content of a <disk> element from a running domain. Its image is optional, because
// other hosts may lack it.
func (d *Document) SetDrive(target, content, element string) (err error) {
	switch i := d.DiskIndex(target); {
	case content == "":
		d.DetachDisk(i)
		return nil
	case i < 0:
		err = d.AttachDisk(element)
	default:
		err = d.ReplaceImage(i, element)
	}
	if err != nil {
		return err
	}
	disk := d.disk(d.DiskIndex(target))
	if content == NoMedium {
		emptyDrive(disk)
	} else if disk.SelectAttrValue("type", "") == "file" {
		child(disk, "source").CreateAttr("startupPolicy", "optional")
	}
	d.reparse()
	return nil
}

func emptyDrive(disk *etree.Element) {
	disk.CreateAttr("type", "file")
	removeChildren(disk, "source", "backingStore")
}

// SkipDrivesAtBoot takes the CD and floppy drives out of the boot order.
func (d *Document) SkipDrivesAtBoot() {
	for _, path := range []string{"os/boot[@dev='cdrom']", "os/boot[@dev='fd']", "devices/disk[@device='cdrom']/boot", "devices/disk[@device='floppy']/boot"} {
		for _, e := range d.root.FindElements(path) {
			e.Parent().RemoveChild(e)
		}
	}
	d.reparse()
}
