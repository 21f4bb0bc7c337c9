// Package domxml reads and edits libvirt's domain XML (https://libvirt.org/formatdomain.html).
// No other package parses that format.
package domxml

import (
	"cmp"
	"encoding/xml"
	"slices"
	"strings"
)

// Domain is the part of a libvirt definition that identifies the VM or refers to the host.
// Every VM start parses the definition into this type, so a field must accept whatever libvirt accepts.
type Domain struct {
	XMLName xml.Name `xml:"domain"`
	ID      string   `xml:"id,attr"`   // set only in the live XML of a running domain
	Type    string   `xml:"type,attr"` // kvm, qemu, ...
	Name    string   `xml:"name"`
	UUID    string   `xml:"uuid"`
	VCPUs   int      `xml:"vcpu"`
	OS      struct {
		Firmware string `xml:"firmware,attr"`
		Type     struct {
			Arch    string `xml:"arch,attr"`
			Machine string `xml:"machine,attr"`
		} `xml:"type"`
		Loader struct {
			Type string `xml:"type,attr"` // rom, pflash
			Path string `xml:",chardata"`
		} `xml:"loader"`
		Boot []struct {
			Dev string `xml:"dev,attr"` // hd, cdrom, fd, network
		} `xml:"boot"`
		NVRAM NVRAM `xml:"nvram"` // Parse also sets it from VarStore
		// VarStore replaces NVRAM for QEMU's uefi-vars device, from libvirt 12.1.
		VarStore *struct {
			Path     string `xml:"path,attr"`
			Template string `xml:"template,attr"`
		} `xml:"varstore"`
	} `xml:"os"`
	OnReboot     string       `xml:"on_reboot"`
	CPU          cpu          `xml:"cpu"`
	ACPI         Present      `xml:"features>acpi"`
	HugePages    *hugePages   `xml:"memoryBacking>hugepages"`
	MemorySource typed        `xml:"memoryBacking>source"`
	Emulator     string       `xml:"devices>emulator"`
	Disks        []Disk       `xml:"devices>disk"`
	Filesystems  []filesystem `xml:"devices>filesystem"`
	Interfaces   []Interface  `xml:"devices>interface"`
	HostDevices  []HostDevice `xml:"devices>hostdev"`
	TPMs         []tpm        `xml:"devices>tpm"`
	Channels     []channel    `xml:"devices>channel>target"`
	Graphics     []graphics   `xml:"devices>graphics"`
	Videos       []typed      `xml:"devices>video>model"`
}

// Parse reads a definition.
func Parse(definition string) (Domain, error) {
	var d Domain
	if err := xml.Unmarshal([]byte(definition), &d); err != nil {
		return Domain{}, err
	}
	d.Name, d.UUID = strings.TrimSpace(d.Name), strings.TrimSpace(d.UUID)
	if v := d.OS.VarStore; v != nil {
		d.OS.NVRAM = NVRAM{File: cmp.Or(v.Path, "/var/lib/libvirt/qemu/varstore/"+d.Name+".json"), Template: v.Template}
	}
	return d, nil
}

// SeesHostCPU reports whether the guest gets the host's CPU, for which libvirt checks no migration.
func (d *Domain) SeesHostCPU() bool {
	return d.CPU.Mode == "host-passthrough" || d.CPU.Mode == "maximum" && d.Type == "kvm"
}

func (d *Domain) isX86() bool { return slices.Contains([]string{"", "x86_64", "i686"}, d.OS.Type.Arch) }

// LacksACPI reports whether no shutdown request can reach the guest. libvirt also uses a guest agent for that, and
// only x86 needs ACPI for its power button.
func (d *Domain) LacksACPI() bool {
	needsACPI := d.isX86() && (d.Type == "kvm" || d.Type == "qemu")
	return needsACPI && !bool(d.ACPI) && !d.HasAgentChannel()
}

// Secret refers to a libvirt secret by UUID, or by type and usage.
type Secret struct {
	Type  string `xml:"type,attr"` // passphrase, ceph, iscsi
	UUID  string `xml:"uuid,attr"`
	Usage string `xml:"usage,attr"`
}

// Login is the account with which QEMU logs in to a storage server.
type Login struct {
	User   string `xml:"username,attr"`
	Secret Secret `xml:"secret"`
}

type credentials struct {
	Auth       []Login  `xml:"auth"`
	Encryption []Secret `xml:"encryption>secret"`
}

type typed struct {
	Type string `xml:"type,attr"`
}

type diskDriver struct {
	typed
	Cache       string `xml:"cache,attr"`
	ErrorPolicy string `xml:"error_policy,attr"`
}

type located struct {
	Path string `xml:"path,attr"`
}

type cpu struct {
	Mode  string `xml:"mode,attr"`
	Check string `xml:"check,attr"`
	Model string `xml:"model"`
	Cells []struct {
		ID     string `xml:"id,attr"`
		Memory string `xml:"memory,attr"`
		Unit   string `xml:"unit,attr"`
	} `xml:"numa>cell"`
}

type hugePages struct {
	Pages []struct {
		Size  string `xml:"size,attr"`
		Unit  string `xml:"unit,attr"`
		Cells string `xml:"nodeset,attr"` // guest NUMA cells; empty means all other cells
	} `xml:"page"`
}

type filesystem struct {
	Driver typed `xml:"driver"`
	Source struct {
		Dir string `xml:"dir,attr"`
	} `xml:"source"`
}

// Interface is a network <interface>.
type Interface struct {
	Type   string `xml:"type,attr"` // bridge, network, direct, hostdev, ...
	Source struct {
		Bridge  string  `xml:"bridge,attr"`
		Network string  `xml:"network,attr"`
		Dev     string  `xml:"dev,attr"`
		Address Address `xml:"address"`
	} `xml:"source"`
	MAC struct {
		Address string `xml:"address,attr"`
	} `xml:"mac"`
	Target struct {
		Dev string `xml:"dev,attr"` // the host's tap or macvtap device
	} `xml:"target"`
	Link struct {
		State string `xml:"state,attr"`
	} `xml:"link"`
	VirtualPort typed       `xml:"virtualport"`
	Model       typed       `xml:"model"`
	Teaming     typed       `xml:"teaming"`
	Filters     []FilterRef `xml:"filterref"`
}

// FilterRef names a network filter.
type FilterRef struct {
	Name string `xml:"filter,attr"`
}

// HostDevice is a <hostdev>.
type HostDevice struct {
	Type   string `xml:"type,attr"` // pci, usb, mdev, scsi, scsi_host
	Source struct {
		Policy  string  `xml:"startupPolicy,attr"`
		WWPN    string  `xml:"wwpn,attr"`
		Address Address `xml:"address"`
		Vendor  usbID   `xml:"vendor"`
		Product usbID   `xml:"product"`
		Adapter struct {
			Name string `xml:"name,attr"`
		} `xml:"adapter"`
		credentials
	} `xml:"source"`
	Driver struct {
		Model string `xml:"model,attr"`
	} `xml:"driver"`
	Teaming typed `xml:"teaming"`
}

type usbID struct {
	ID string `xml:"id,attr"`
}

// Address locates a PCI, USB, SCSI or mediated device on the host.
type Address struct {
	Domain   string `xml:"domain,attr"`
	Bus      string `xml:"bus,attr"`
	Slot     string `xml:"slot,attr"`
	Function string `xml:"function,attr"`
	Device   string `xml:"device,attr"`
	Port     string `xml:"port,attr"`
	Target   string `xml:"target,attr"`
	Unit     string `xml:"unit,attr"`
	UUID     string `xml:"uuid,attr"`
}

type tpm struct {
	Backend struct {
		Type       string   `xml:"type,attr"` // emulator, passthrough
		Version    string   `xml:"version,attr"`
		Source     *located `xml:"source"` // a custom location for the emulator's state, instead of libvirt's directory
		Encryption struct {
			Secret string `xml:"secret,attr"`
		} `xml:"encryption"`
	} `xml:"backend"`
}

type graphics struct {
	Type    string `xml:"type,attr"`
	Address string `xml:"listen,attr"`
	Listen  struct {
		Type    string `xml:"type,attr"`
		Address string `xml:"address,attr"`
		Network string `xml:"network,attr"`
	} `xml:"listen"`
}

// Displays returns the types of a domain's displays, such as vnc, and whether a viewer can connect to one over SSH.
func (d *Domain) Displays() (types []string, listens bool) {
	for _, g := range d.Graphics {
		types, listens = append(types, g.Type), listens || g.Listen.Type != "none"
	}
	return types, listens
}

type channel struct {
	Name  string `xml:"name,attr"`
	State string `xml:"state,attr"` // only in the live XML
}

const agentChannel = "org.qemu.guest_agent.0"

// HasAgentChannel reports whether a domain has a channel for the QEMU guest agent.
func (d *Domain) HasAgentChannel() bool {
	return slices.ContainsFunc(d.Channels, func(c channel) bool { return c.Name == agentChannel })
}

// AgentConnected reports whether the QEMU guest agent of a running domain has opened its channel.
func (d *Domain) AgentConnected() bool {
	return slices.Contains(d.Channels, channel{agentChannel, "connected"})
}

// ParseStatus reads the domain in libvirt's status file of a running domain.
func ParseStatus(text string) (Domain, error) {
	var status struct {
		Domain Domain `xml:"domain"`
	}
	err := xml.Unmarshal([]byte(text), &status)
	return status.Domain, err
}
