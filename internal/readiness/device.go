package readiness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/cluster"
	"fangnetz/internal/domxml"
)

// devices checks host devices, TPMs, character devices and huge pages.
func (c *vmCheck) devices(ctx context.Context) {
	d := &c.domain
	for _, h := range d.HostDevices {
		c.hostDevice(ctx, h)
	}
	for _, n := range d.Interfaces {
		if n.Type == "hostdev" && n.Source.Address.Slot != "" {
			c.pciDevice(ctx, n.Source.Address, n.Teaming.Type == "transient")
		}
	}
	for _, t := range d.TPMs {
		c.file(ctx, "TPM device", t.Backend.Device.Path)
		if t.Backend.Type == "emulator" {
			c.swtpm(ctx)
		}
	}
	for _, char := range slices.Concat(d.Serials, d.Parallels, d.Consoles, d.Channels) {
		switch path := char.Source.Path; {
		case char.Type == "dev":
			c.file(ctx, "character device", path)
		case char.Type == "file" && path != "":
			c.file(ctx, "log directory", filepath.Dir(path))
		}
	}
	for _, source := range d.Entropy {
		c.file(ctx, "entropy source", strings.TrimSpace(source))
	}
	if d.HugePages != nil {
		counts, _ := filepath.Glob(c.Root + "/sys/kernel/mm/hugepages/*/nr_*hugepages") // reserved and overcommit
		if !slices.ContainsFunc(counts, func(file string) bool { return number(attribute(file)) > 0 }) {
			c.add(need("huge pages", ""), cluster.Blocker, "sysctl vm.nr_hugepages=NUMBER", "no huge pages are configured")
		}
	}
}

func (c *vmCheck) swtpm(ctx context.Context) {
	for _, program := range []string{"swtpm", "swtpm_setup"} {
		installed := func(dir string) bool { return c.stat(ctx, dir+program) == nil }
		if !slices.ContainsFunc([]string{"/usr/bin/", "/usr/local/bin/", "/usr/sbin/", "/usr/local/sbin/"}, installed) {
			c.add(need("program", program), cluster.Blocker, "apt-get install swtpm-tools || dnf install swtpm-tools", "%s, which the emulated TPM needs, is not installed", program)
			return
		}
	}
}

func (c *vmCheck) hostDevice(ctx context.Context, h domxml.HostDevice) {
	switch s := h.Source; {
	case s.Policy == "optional":
	case h.Type == "pci":
		c.pciDevice(ctx, s.Address, h.Teaming.Type == "transient" || h.Driver.Model != "")
	case h.Type == "mdev":
		c.require(c.stat(ctx, "/sys/bus/mdev/devices/"+strings.ToLower(s.Address.UUID)), need("mediated device", s.Address.UUID), "mdevctl list")
	case h.Type == "scsi" && s.Adapter.Name != "":
		c.require(c.stat(ctx, "/sys/class/scsi_host/"+strings.TrimPrefix(s.Adapter.Name, "scsi_")), need("SCSI adapter", s.Adapter.Name), "virsh nodedev-list scsi_host")
	case h.Type == "usb" && s.Vendor.ID == "":
		c.file(ctx, "USB device", fmt.Sprintf("/dev/bus/usb/%03d/%03d", number(s.Address.Bus), number(s.Address.Device)))
	case h.Type == "usb":
		id := fmt.Sprintf("%04x:%04x", number(s.Vendor.ID), number(s.Product.ID))
		dirs, _ := filepath.Glob(c.Root + "/sys/bus/usb/devices/*")
		if !slices.ContainsFunc(dirs, func(dir string) bool { return attribute(dir+"/idVendor")+":"+attribute(dir+"/idProduct") == id }) {
			c.add(need("USB device", id), cluster.Blocker, "lsusb", "USB device %s is not connected", id)
		}
	}
}

// pciDevice requires a device for passthrough. Only a failover NIC or a device with a
// VFIO variant driver is migratable.
func (c *vmCheck) pciDevice(ctx context.Context, a domxml.Address, migratable bool) {
	id := fmt.Sprintf("%04x:%02x:%02x.%x", number(a.Domain), number(a.Bus), number(a.Slot), number(a.Function))
	dir := "/sys/bus/pci/devices/" + id
	if c.require(c.stat(ctx, dir), need("PCI device", id), "lspci -D") {
		c.require(c.stat(ctx, dir+"/iommu_group"), need("the IOMMU group of PCI device", id), "virt-host-validate qemu")
	}
	if !migratable {
		c.add(need("PCI device", id), cluster.MigrationBlocker, "clusvcadm -r "+quote(c.svc.FullName()), "PCI device %s is passed through", id)
	}
}

// number reads a decimal, octal or hexadecimal attribute; an absent one is 0.
func number(s string) uint64 {
	n, _ := strconv.ParseUint(s, 0, 64)
	return n
}

// attribute reads a file of sysfs; an absent one is empty.
func attribute(file string) string {
	b, _ := os.ReadFile(file)
	return strings.TrimSpace(string(b))
}
