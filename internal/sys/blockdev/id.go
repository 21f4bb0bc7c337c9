package blockdev

import (
	"cmp"
	"path/filepath"
	"regexp"
	"strings"
)

// ID is the identity of a device, which is the same on all hosts and under all names. It is empty if the device has
// none, as with DRBD or virtio. VM records store IDs, so their spelling must not change.
type ID string

const partitionWord = " partition "

// Differs reports whether two devices are known to be different ones.
func (id ID) Differs(other ID) bool { return id != "" && other != "" && id != other }

// Overlaps reports whether two devices are known to be the same, or a disk and its partition.
func (id ID) Overlaps(other ID) bool {
	return id != "" && (id == other || id.Disk() == other || other.Disk() == id)
}

// Disk returns the identity of a partition's disk, or else the identity itself.
func (id ID) Disk() ID {
	disk, _, _ := strings.Cut(string(id), partitionWord)
	return ID(disk)
}

func (id ID) with(suffix string) ID {
	if id == "" {
		return ""
	}
	return id + ID(suffix)
}

// Find returns a device of this host that has the identity, or "".
func (id ID) Find(root string) Device {
	links, _ := filepath.Glob(root + "/sys/class/block/*")
	for _, link := range links {
		if d := At(link); id != "" && d.ID() == id {
			return d
		}
	}
	return ""
}

// VolumeID returns the identity of a logical volume from the concatenated UUIDs of its group and itself.
func VolumeID(uuids string) ID { return ID("LVM-" + uuids) }

// mappedPartition matches the device-mapper UUID that kpartx gives to a partition.
var mappedPartition = regexp.MustCompile(`^part(\d+)-`)

// ID returns the device's WWID, the UUID of a logical volume or RAID, or the file of a loop device. A multipath map
// has the identity of its paths.
func (d Device) ID() ID {
	uuid := d.Attribute("dm/uuid")
	switch partition := mappedPartition.FindStringSubmatch(uuid); {
	case d.Whole() != d:
		return d.Whole().ID().with(partitionWord + d.Attribute("partition"))
	case partition != nil:
		return d.lowerID().with(partitionWord + partition[1])
	case d.IsMultipath():
		return cmp.Or(d.lowerID(), wwid(strings.TrimPrefix(uuid, "mpath-")))
	case strings.HasPrefix(uuid, "LVM-"):
		return ID(uuid)
	case strings.HasPrefix(uuid, "CRYPT-"): // the rest of this UUID depends on the mapping's name
		return d.lowerID().with(" decrypted")
	case d.Attribute("md/uuid") != "":
		return ID("md-" + d.Attribute("md/uuid"))
	case d.Attribute("loop/offset") == "0":
		return ID("loop of " + strings.TrimSuffix(d.Attribute("loop/backing_file"), " (deleted)"))
	}
	return wwid(cmp.Or(d.Attribute("wwid"), d.Attribute("device/wwid")))
}

func (d Device) lowerID() ID {
	for _, lower := range d.Slaves() {
		if id := lower.ID(); id != "" {
			return id
		}
	}
	return ""
}

// wwid converts the kernel's spelling to that of multipath.
func wwid(text string) ID {
	for prefix, replacement := range map[string]string{"naa.": "3", "eui.": "2"} {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			return ID(replacement + rest)
		}
	}
	return ID(strings.ToValidUTF8(text, "?"))
}
