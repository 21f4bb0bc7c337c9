package domxml

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// Document is a VM's libvirt domain XML in editable form. An edit also updates the parsed fields in Domain,
// and preserves the elements that Domain does not model.
type Document struct {
	Domain
	root *etree.Element
}

// Open is like Parse, but returns a definition that can be edited.
func Open(definition string) (*Document, error) {
	root, err := parseElement(definition)
	domain, parseErr := Parse(definition)
	if err == nil {
		err = parseErr
	}
	if err != nil {
		return nil, fmt.Errorf("invalid domain XML: %w", err)
	}
	return &Document{domain, root}, nil
}

func parseElement(text string) (*etree.Element, error) {
	doc := etree.NewDocument()
	if err := doc.ReadFromString(text); err != nil {
		return nil, err
	}
	if doc.Root() == nil {
		return nil, errors.New("no root element")
	}
	return doc.Root(), nil
}

func format(e *etree.Element) string {
	var text strings.Builder
	e.WriteTo(&text, &etree.WriteSettings{})
	return text.String()
}

// String returns the XML of the definition.
func (d *Document) String() string { return format(d.root) }

// BareCPU returns the <cpu> element without the children that refer to other parts of the domain. Unless `check`
// is empty, it replaces that attribute. The definition must have that element.
func (d *Document) BareCPU(check string) string {
	cpu := d.root.SelectElement("cpu").Copy()
	removeChildren(cpu, "topology", "numa", "cache", "maxphysaddr")
	if check != "" {
		cpu.CreateAttr("check", check)
	}
	return format(cpu)
}

// DiskXML returns the <disk> element of Disks[i] as XML text. It omits the target of a block job, so that the
// job's progress does not change a VM record.
func (d *Document) DiskXML(i int) string {
	disk := d.disk(i).Copy()
	if mirror := disk.SelectElement("mirror"); mirror != nil {
		mirror.SetTail("")
		disk.RemoveChild(mirror)
	}
	return format(disk)
}

func (d *Document) disk(i int) *etree.Element { return d.root.FindElements("devices/disk")[i] }

// AttachDisk adds a <disk> element. It drops the disk's address and alias, because another
// device may have taken them.
func (d *Document) AttachDisk(element string) error {
	return d.editWith(element, func(disk *etree.Element) {
		removeChildren(disk, "address", "alias")
		child(d.root, "devices").AddChild(disk)
	})
}

// DetachDisk removes Disks[i].
func (d *Document) DetachDisk(i int) {
	disk := d.disk(i)
	disk.Parent().RemoveChild(disk)
	d.Disks = slices.Delete(slices.Clone(d.Disks), i, i+1)
}

// MACs returns the addresses of the network interfaces, in lower case.
func (d *Document) MACs() (addresses []string) {
	for _, mac := range d.root.FindElements("devices/interface/mac[@address]") {
		addresses = append(addresses, strings.ToLower(mac.SelectAttrValue("address", "")))
	}
	return addresses
}

// ReplaceImage makes Disks[i] use the image that the given <disk> XML names. The disk keeps its target and
// address, so the guest sees the same device.
func (d *Document) ReplaceImage(i int, element string) error {
	return d.editWith(element, func(from *etree.Element) {
		disk := d.disk(i)
		disk.CreateAttr("type", from.SelectAttrValue("type", "file"))
		for _, tag := range []string{"driver", "source", "backingStore", "auth", "encryption"} {
			removeChildren(disk, tag)
			if e := from.SelectElement(tag); e != nil {
				disk.AddChild(e)
			}
		}
	})
}

// UseDevices replaces pool volumes with block devices. devices maps
// "volume:POOL/VOLUME", as Disk.Image returns it, to the volume's device path.
func (d *Document) UseDevices(devices map[string]string) {
	for _, e := range d.root.FindElements("//*[@type='volume']/source") {
		if path := devices[VolumePrefix+e.SelectAttrValue("pool", "")+"/"+e.SelectAttrValue("volume", "")]; path != "" {
			e.Parent().CreateAttr("type", "block")
			e.RemoveAttr("pool")
			e.RemoveAttr("volume")
			e.CreateAttr("dev", path)
		}
	}
	d.reparse()
}

// reparse updates Domain after an edit. That cannot fail, because the XML was valid before.
func (d *Document) reparse() { d.Domain, _ = Parse(d.String()) }

// PauseOnErrors returns a definition in which an I/O error pauses the guest, unless a disk has its own error_policy. A
// guest must see the errors of a disk that it shares, or whose SCSI commands it sends itself. Invalid XML is returned
// unchanged.
//
// After one failed flush of the host's page cache, QEMU fails every later one, so the guest could never resume. A disk
// without a cache mode therefore bypasses that cache. `direct` says for an image whether that is possible, if it is known.
// A disk that cannot open with that mode does without it.
func PauseOnErrors(definition string, direct map[string]bool) string {
	d, err := Open(definition)
	if err != nil || d.Type != "kvm" && d.Type != "qemu" {
		return definition
	}
	unedited := d.String()
	for i, disk := range d.Disks {
		exempt := bool(disk.Shareable) || disk.Device == "lun" || disk.Image() == ""
		if !disk.Writable() || exempt || cmp.Or(disk.Driver.ErrorPolicy, "stop") != "stop" {
			continue
		}
		driver := child(d.disk(i), "driver")
		isDevice := disk.Source.Dev != "" || strings.HasPrefix(disk.Source.Volume, "unit:")
		switch possible, known := direct[disk.Image()]; {
		case (isDevice || possible) && cmp.Or(disk.Driver.Cache, "default") == "default":
			driver.CreateAttr("cache", "none")
		case known && !possible && disk.Driver.Cache == "none":
			driver.RemoveAttr("cache")
		}
		driver.CreateAttr("error_policy", "stop")
	}
	if d.String() == unedited {
		return definition
	}
	return d.String()
}

func (d *Document) editWith(element string, edit func(*etree.Element)) error {
	e, err := parseElement(element)
	if err != nil {
		return fmt.Errorf("invalid disk XML: %w", err)
	}
	edit(e)
	d.Domain, err = Parse(d.String())
	return err
}

// SetName replaces the name.
func (d *Document) SetName(name string) {
	child(d.root, "name").SetText(name)
	d.Name = name
}

// SetUUID replaces the UUID, or adds one.
func (d *Document) SetUUID(uuid string) {
	child(d.root, "uuid").SetText(uuid)
	d.UUID = uuid
}

// KeepTPM stops libvirt from deleting the emulated TPM of a transient domain when the domain
// stops. It reports whether there is such a TPM.
func (d *Document) KeepTPM() bool {
	backend := d.root.FindElement("devices/tpm/backend[@type='emulator']")
	if backend != nil {
		backend.CreateAttr("persistent_state", "yes")
	}
	return backend != nil
}

// child returns the child of parent with the given tag, and creates it if necessary.
func child(parent *etree.Element, tag string) *etree.Element {
	if e := parent.SelectElement(tag); e != nil {
		return e
	}
	return parent.CreateElement(tag)
}

func removeChildren(e *etree.Element, tags ...string) {
	for _, child := range e.ChildElements() {
		if slices.Contains(tags, child.Tag) {
			e.RemoveChild(child)
		}
	}
}
