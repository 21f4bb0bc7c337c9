// Package diskuse finds the VMs that have the same UUID or disk. It never calls libvirt, so that a libvirt hook may
// use it.
package diskuse

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/blockdev"
)

// VM is the identity and the storage of one VM.
type VM struct {
	Service string `json:",omitempty"` // the service that runs it; empty for an unmanaged domain
	Name    string
	UUID    string  `json:",omitempty"`
	Images  []Image `json:",omitempty"`
	// Nodes may run the VM, and Elsewhere is set if this node is not among them. An unmanaged domain has neither.
	Nodes     []cluster.NodeID `json:",omitempty"`
	Elsewhere bool             `json:",omitempty"`
	// Disks and Former are those of the VM's record. They are set only if the VM has left an image.
	Disks  []vmrecord.Disk `json:",omitempty"`
	Former []string        `json:",omitempty"`
}

// Image is a writable disk, one of its backing files, or a UEFI variable store.
type Image struct {
	// Names has the name in the definition, and then its other spellings. They can contain credentials.
	Names     []string
	Backing   bool `json:",omitempty"`
	Shareable bool `json:",omitempty"`
	Local     bool `json:",omitempty"` // the name means another image on each node
	LastRun   bool `json:",omitempty"` // the VM's next start does not use it
	// Variables marks a UEFI variable store, which follows its VM from node to node. Away is set if it is on another node.
	Variables bool `json:",omitempty"`
	Away      bool `json:",omitempty"`
	// Device is the identity of a block device: the recorded one, or else the one that this node finds.
	Device blockdev.ID `json:",omitempty"`
	// Guarded is set if the VM must not run on another device than that.
	Guarded bool `json:",omitempty"`
	// RanOn is set for a backing file of the VM's last run. Fingerprint is that of the record, if it has one.
	RanOn       bool   `json:",omitempty"`
	Fingerprint string `json:",omitempty"`
}

// Of describes a domain. `resolve` returns the path behind a link or a pool volume.
func Of(d domxml.Domain, resolve vmrecord.Resolver) VM {
	vm := VM{Name: d.Name, UUID: d.UUID}
	for _, disk := range d.Disks {
		vm.add(disk, resolve)
	}
	if file := cmp.Or(strings.TrimSpace(d.OS.NVRAM.File), d.OS.NVRAM.Source.File); file != "" {
		vm.Images = append(vm.Images, Image{Names: []string{path.Clean(file)}, Variables: true})
	}
	return vm
}

func (vm *VM) add(disk domxml.Disk, resolve vmrecord.Resolver) {
	if !disk.Durable() {
		return
	}
	for _, d := range (domxml.Domain{Disks: []domxml.Disk{disk}}).Images() {
		names := namesOf(d, resolve)
		if len(names) > 0 && !slices.ContainsFunc(vm.Images, func(i Image) bool { return i.Names[0] == names[0] }) {
			vm.Images = append(vm.Images, Image{Names: names, Backing: bool(d.ReadOnly), Shareable: bool(d.Shareable), Device: deviceOf(names).ID()})
		}
	}
}

// namesOf returns the spellings of an image. Two servers can export the same name, except with iSCSI.
func namesOf(d domxml.Disk, resolve vmrecord.Resolver) (names []string) {
	s := d.Source
	if s.Protocol == "" {
		return slices.Compact([]string{d.Image(), resolve(d.Image())})
	}
	if s.Protocol == "iscsi" || len(s.Hosts) == 0 {
		return []string{d.Image() + s.Config.File}
	}
	for _, server := range s.Hosts {
		if server.Name != "" { // a UNIX socket is local
			names = append(names, d.Image()+"@"+server.Name+":"+server.Port)
		}
	}
	return names
}

// Only returns the VM with the images that satisfy a predicate.
func (vm VM) Only(keep func(Image) bool) VM {
	vm.Images = slices.DeleteFunc(slices.Clone(vm.Images), func(i Image) bool { return !keep(i) })
	return vm
}

// NextStart returns the VM with the images on which its next start could meet a guest of another node. On one node,
// QEMU's own lock refuses the second guest.
func (vm VM) NextStart() VM { return vm.Only(Image.inNextStart) }

func (i Image) inNextStart() bool { return !i.LastRun && !i.Local }

// SameUUID reports whether both VMs have a UUID, and it is the same.
func (vm VM) SameUUID(other VM) bool { return vm.UUID != "" && domxml.SameUUID(vm.UUID, other.UUID) }

// Writing returns the VM with only its writable disks. A tool that inspects a disk through an overlay does no harm.
func (vm VM) Writing() VM { return vm.Only(func(i Image) bool { return !i.Backing && !i.Variables }) }
