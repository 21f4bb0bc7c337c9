package domxml

import (
	"encoding/xml"
	"slices"
	"strconv"

	"github.com/beevik/etree"
)

// Mirror is the target of a running block copy or active commit.
type Mirror struct {
	Ready  string `xml:"ready,attr"` // yes, once the job can pivot
	Source Source `xml:"source"`
}

// MirrorPath returns the file or device to which the disk is being copied, or "".
func (d Disk) MirrorPath() string {
	if d.Mirror == nil {
		return ""
	}
	return Disk{Source: d.Mirror.Source}.Path()
}

// Encrypted reports whether QEMU decrypts an image of the disk.
func (d Disk) Encrypted() bool {
	return slices.ContainsFunc(d.Chain(), func(image Disk) bool { return len(image.Encryption)+len(image.Source.Encryption) > 0 })
}

// DiskIndex returns the index of the disk with a target such as vda, or -1.
func (d *Domain) DiskIndex(target string) int {
	return slices.IndexFunc(d.Disks, func(disk Disk) bool { return disk.Target.Dev == target })
}

// ParseDisk reads a <disk> element.
func ParseDisk(element string) (d Disk, err error) {
	err = xml.Unmarshal([]byte(element), &d)
	return d, err
}

// ImageXML returns a <disk> element for a file or a block device. A nonzero `limit` restricts the image to that
// many bytes.
func ImageXML(path, imageFormat string, isDevice bool, limit uint64) string {
	kind, attribute := "file", "file"
	if isDevice {
		kind, attribute = "block", "dev"
	}
	disk := etree.NewElement("disk")
	disk.CreateAttr("type", kind)
	disk.CreateElement("driver").CreateAttr("type", imageFormat)
	source := disk.CreateElement("source")
	source.CreateAttr(attribute, path)
	if limit > 0 {
		slice := source.CreateElement("slices").CreateElement("slice")
		slice.CreateAttr("type", "storage")
		slice.CreateAttr("offset", "0")
		slice.CreateAttr("size", strconv.FormatUint(limit, 10))
	}
	return format(disk)
}

// HasSlice reports whether the definition uses only the beginning of a device, as with the limit of ImageXML.
func (d *Document) HasSlice(device string) bool { return d.slicedSource(device) != nil }

// DropSlice removes that limit, and reports whether there was one.
func (d *Document) DropSlice(device string) bool {
	source := d.slicedSource(device)
	if source != nil {
		removeChildren(source, "slices")
	}
	return source != nil
}

func (d *Document) slicedSource(device string) *etree.Element {
	for _, slice := range d.root.FindElements("devices/disk//source/slices/slice[@offset='0']") {
		if source := slice.Parent().Parent(); source.SelectAttrValue("dev", "") == device {
			return source
		}
	}
	return nil
}

// SplitCheckpoint returns, for each disk with a bitmap, a <domaincheckpoint> that covers only that disk.
func SplitCheckpoint(checkpoint string) (parts []string) {
	root, err := parseElement(checkpoint)
	if err != nil {
		return nil
	}
	const withBitmap = "disks/disk[@checkpoint='bitmap']"
	for keep := range root.FindElements(withBitmap) {
		part := root.Copy()
		for i, disk := range part.FindElements(withBitmap) {
			if i != keep {
				disk.CreateAttr("checkpoint", "no")
				disk.RemoveAttr("bitmap")
			}
		}
		parts = append(parts, format(part))
	}
	return parts
}
