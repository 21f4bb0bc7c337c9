package readiness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// devices checks host devices and huge pages.
func (c *vmCheck) devices(ctx context.Context) {
	for _, h := range c.domain.HostDevices {
		c.hostDevice(ctx, h)
	}
	for _, n := range c.domain.Interfaces {
		if n.Type == "hostdev" && n.Source.Address.Slot != "" {
			c.pciDevice(ctx, n.Source.Address, n.Teaming.Type == "transient")
		}
	}
	c.sharedDirectories()
	c.hugePages(ctx)
}

// sharedDirectories reports a virtiofs device that libvirt refuses to migrate. virtiofsd declares that ability from
// version 1.11, in its description for libvirt.
func (c *vmCheck) sharedDirectories() {
	for _, f := range c.domain.Filesystems {
		if f.Driver.Type != "virtiofs" {
			continue
		}
		migrates, _ := cached(c, "virtiofsd", "", func() (bool, error) {
			packaged, _ := filepath.Glob(c.Root + "/usr/share/qemu/vhost-user/*.json")
			local, _ := filepath.Glob(c.Root + "/etc/qemu/vhost-user/*.json")
			return slices.ContainsFunc(append(packaged, local...), func(file string) bool { return strings.Contains(attribute(file), `"migrate-precopy"`) }), nil
		})
		if !migrates {
			c.add(need("virtiofs device of", c.svc.Name), cluster.MigrationBlocker, "clusvcadm -r "+quote(c.svc.FullName()),
				causeVirtiofs)
		}
	}
}

func (c *vmCheck) hostDevice(ctx context.Context, h domxml.HostDevice) {
	s, a := h.Source, h.Source.Address
	switch missing := severityOf(s.Policy); {
	case missing == "":
	case h.Type == "pci":
		c.pciDevice(ctx, a, h.Teaming.Type == "transient" || h.Driver.Model != "")
	case h.Type == "mdev":
		c.require(c.stat(ctx, "/sys/bus/mdev/devices/"+strings.ToLower(a.UUID)), need("mediated device", a.UUID), "mdevctl list")
	case h.Type == "scsi_host":
		c.require(c.stat(ctx, "/sys/kernel/config/target/vhost/"+s.WWPN), need("vhost SCSI target", s.WWPN), "targetcli ls /vhost")
	case h.Type == "scsi" && s.Adapter.Name != "":
		id := fmt.Sprintf("%s:%d:%d:%d", strings.TrimPrefix(s.Adapter.Name, "scsi_host"), number(a.Bus), number(a.Target), number(a.Unit))
		c.require(c.stat(ctx, "/sys/bus/scsi/devices/"+id), need("SCSI device", id), "virsh nodedev-list scsi")
	case h.Type == "usb" && s.Vendor.ID == "" && a.Device != "":
		path := fmt.Sprintf("/dev/bus/usb/%03d/%03d", number(a.Bus), number(a.Device))
		c.requireAs(missing, c.stat(ctx, path), need("USB device", path), "lsusb")
	case h.Type == "usb" && s.Vendor.ID == "":
		id := fmt.Sprintf("%d-%s", number(a.Bus), a.Port)
		c.requireAs(missing, c.stat(ctx, "/sys/bus/usb/devices/"+id), need("USB device", id), "lsusb -t")
	case h.Type == "usb":
		id := fmt.Sprintf("%04x:%04x", number(s.Vendor.ID), number(s.Product.ID))
		dirs, _ := filepath.Glob(c.Root + "/sys/bus/usb/devices/*")
		if !slices.ContainsFunc(dirs, func(dir string) bool { return attribute(dir+"/idVendor")+":"+attribute(dir+"/idProduct") == id }) {
			c.add(need("USB device", id), missing, "lsusb", causeNoUSB, id)
		}
	}
}

// hostDeviceType reports a <hostdev> as not checked if neither vmCheck.hostDevice nor an entry in the
// `rules` table handles its type.
func (c *vmCheck) hostDeviceType(ctx context.Context, v domxml.Value) {
	if !slices.Contains([]string{"pci", "mdev", "scsi_host", "scsi", "usb", "storage", "misc"}, v.Text) {
		c.notChecked(ctx, v)
	}
}

// iscsiDevice checks a <hostdev> that is a LUN of an iSCSI server.
func (c *vmCheck) iscsiDevice(ctx context.Context, v domxml.Value) {
	source := domxml.Source{Protocol: "iscsi", Hosts: []domxml.Server{{Name: v.Text, Port: v.Attr(".", "port")}}}
	c.image(ctx, domxml.Disk{Type: "network", Source: source}, "", role{kind: "disk", missing: cluster.Blocker})
}

// nvmeDisk checks an NVMe disk that QEMU accesses directly by its PCI address.
func (c *vmCheck) nvmeDisk(ctx context.Context, v domxml.Value) {
	at := func(key string) string { return v.Attr("address", key) }
	c.pciDevice(ctx, domxml.Address{Domain: at("domain"), Bus: at("bus"), Slot: at("slot"), Function: at("function")}, false)
	if !v.Has("../readonly") {
		c.unshared("a local NVMe device")
	}
}

// pciDevice checks that a PCI device is available for passthrough. Only a failover NIC or a device with a
// VFIO variant driver is migratable.
func (c *vmCheck) pciDevice(ctx context.Context, a domxml.Address, migratable bool) {
	id := fmt.Sprintf("%04x:%02x:%02x.%x", number(a.Domain), number(a.Bus), number(a.Slot), number(a.Function))
	dir := "/sys/bus/pci/devices/" + id
	if c.require(c.stat(ctx, dir), need("PCI device", id), "lspci -D") {
		c.require(c.stat(ctx, dir+"/iommu_group"), need("the IOMMU group of PCI device", id), "virt-host-validate qemu")
	}
	if !migratable {
		c.add(need("PCI device", id), cluster.MigrationBlocker, "clusvcadm -r "+quote(c.svc.FullName()), causePassthrough, id)
	}
}

// number parses a decimal, octal or hexadecimal attribute. It returns 0 for a missing attribute.
func number(s string) uint64 {
	n, _ := strconv.ParseUint(s, 0, 64)
	return n
}

// attribute returns the trimmed content of a file in sysfs or procfs, or "" if the file is missing.
func attribute(file string) string {
	b, _ := os.ReadFile(file)
	return strings.TrimSpace(string(b))
}
