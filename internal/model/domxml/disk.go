package domxml

import (
	"cmp"
	"encoding/xml"
	"path"
	"slices"

	"fangnetz/internal/model/cluster"
)

// Disk is a <disk>, or a <backingStore> or <dataStore> in one.
type Disk struct {
	Type   string     `xml:"type,attr"`   // file, block, dir, network, volume
	Device string     `xml:"device,attr"` // disk, cdrom, floppy, lun
	Driver diskDriver `xml:"driver"`      // format of a <disk>
	Format typed      `xml:"format"`      // format of a <backingStore>
	Source Source     `xml:"source"`
	Target struct {
		Dev string `xml:"dev,attr"`
	} `xml:"target"`
	Boot struct {
		Order string `xml:"order,attr"`
	} `xml:"boot"`
	credentials
	Backing   *Disk   `xml:"backingStore"`
	Mirror    *Mirror `xml:"mirror"`
	ReadOnly  Present `xml:"readonly"`
	Shareable Present `xml:"shareable"` // other VMs may write to the disk at the same time
	Transient Present `xml:"transient"` // writes go to an overlay that is discarded when the VM stops
}

// Source is the location of a disk's data.
type Source struct {
	File     string   `xml:"file,attr"`
	Dev      string   `xml:"dev,attr"`
	Dir      string   `xml:"dir,attr"`
	Pool     string   `xml:"pool,attr"`
	Volume   string   `xml:"volume,attr"`
	Mode     string   `xml:"mode,attr"`
	Policy   string   `xml:"startupPolicy,attr"`
	Protocol string   `xml:"protocol,attr"`
	Name     string   `xml:"name,attr"` // name of a network disk; can contain credentials
	Hosts    []Server `xml:"host"`
	Config   struct {
		File string `xml:"file,attr"`
	} `xml:"config"` // a ceph.conf
	Data *Disk `xml:"dataStore"` // the external data file of a qcow2 image
	credentials
}

// Server is a host that serves a network disk.
type Server struct {
	Name string `xml:"name,attr"`
	Port string `xml:"port,attr"`
}

// NVRAM is the UEFI variable store. It has either a File or a Source.
type NVRAM struct {
	Disk
	File     string `xml:",chardata"`
	Template string `xml:"template,attr"` // the initial content
}

// Present is a boolean that XML decoding sets to true if its element exists.
type Present bool

// UnmarshalXML implements xml.Unmarshaler.
func (p *Present) UnmarshalXML(d *xml.Decoder, _ xml.StartElement) error {
	*p = true
	return d.Skip()
}

// Path returns the disk's file, block device or directory, if it has one.
func (d Disk) Path() string { return d.Source.File + d.Source.Dev + d.Source.Dir }

// Writable reports whether the guest can write to the disk. Removable media do not count.
func (d Disk) Writable() bool {
	return !bool(d.ReadOnly) && d.Device != "cdrom" && d.Device != "floppy"
}

// Durable reports whether the guest can write to the disk and the writes persist after the VM stops.
func (d Disk) Durable() bool { return d.Writable() && !bool(d.Transient) && d.Image() != "" }

// VolumePrefix starts the name of an image that is a storage pool volume; POOL/VOLUME follows.
const VolumePrefix = "volume:"

// Image returns a name for the disk's source, or "" if it has none. VM records store these names.
func (d Disk) Image() string {
	switch s := d.Source; {
	case s.File != "" || s.Dev != "":
		return path.Clean(cmp.Or(s.File, s.Dev))
	case s.Volume != "":
		return VolumePrefix + s.Pool + "/" + s.Volume
	case s.Protocol != "":
		return s.Protocol + ":" + s.Name
	}
	return ""
}

// Chain returns the disk, followed by the backing images that the XML lists.
func (d Disk) Chain() []Disk {
	chain := []Disk{d}
	for b := d.Backing; b != nil && b.Image() != ""; b = b.Backing {
		chain = append(chain, *b)
	}
	return chain
}

// Images returns every image that the XML lists: disks, their backing images and data files, and a UEFI
// variable store with a <source>. Backing images are ReadOnly. A data file inherits ReadOnly and Shareable
// from its image.
func (d Domain) Images() (images []Disk) {
	for _, disk := range append(slices.Clip(d.Disks), d.OS.NVRAM.Disk) {
		for i, image := range disk.Chain() {
			image.ReadOnly = image.ReadOnly || i > 0 || disk.Device == "cdrom"
			if image.Source.Data != nil {
				data := *image.Source.Data
				data.ReadOnly, data.Shareable = image.ReadOnly, image.Shareable
				images = append(images, data)
			}
			if image.Image() != "" {
				images = append(images, image)
			}
		}
	}
	return images
}

// DisksOf lists the disks in a definition. For a network disk it returns only the protocol as the source,
// because a URL can contain credentials.
func DisksOf(definition string) []cluster.VMDisk {
	disks := []cluster.VMDisk{}
	d, _ := Parse(definition)
	for _, disk := range d.Disks {
		source := cmp.Or(disk.Path(), disk.Source.Protocol)
		if disk.Source.Pool != "" {
			source = disk.Source.Pool + "/" + disk.Source.Volume
		}
		disks = append(disks, cluster.VMDisk{Target: disk.Target.Dev, Device: cmp.Or(disk.Device, "disk"), Source: source, Format: disk.Driver.Type})
	}
	return disks
}
