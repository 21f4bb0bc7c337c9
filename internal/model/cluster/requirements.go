package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// Requirements is what a <service> needs of one node.
type Requirements struct {
	ServiceFacts
	Devices   []string // block devices that must exist before the start
	Links     []string // interfaces that must reach the network
	Missing   []string // describes the missing agents and scripts
	Obstacles []string // other reasons why a start would fail
	Advice    []string
}

// ServiceFacts is what a node reports about a <service>, in addition to its problems. For a VM, it lists only the disks
// that the node has mounted for writing.
type ServiceFacts struct {
	// Accounts has the UIDs that own data on the service's file systems, such as "postgres=104".
	Accounts string `json:",omitempty"`
	// Complete is set if the check covers all resources. Only a start tests a script or a server.
	Complete bool `json:",omitempty"`
	// Disks lists the block devices of the service's file systems, except those that a script may provide.
	Disks []ServiceDevice `json:",omitempty"`
}

// Equal reports whether two nodes have reported the same.
func (f ServiceFacts) Equal(other ServiceFacts) bool {
	return f.Accounts == other.Accounts && f.Complete == other.Complete && slices.Equal(f.Disks, other.Disks)
}

// Device returns the identity that the node has found under a path, or "".
func (f ServiceFacts) Device(path string) string {
	for _, d := range f.Disks {
		if d.Path == path {
			return d.ID
		}
	}
	return ""
}

// ServiceDevice is what the name of a file system's device means on one node.
type ServiceDevice struct {
	Path string
	ID   string `json:",omitempty"` // a blockdev.ID; empty if the device is missing or has no identity
	// Mounted is set if this device is on the resource's mount point.
	Mounted bool `json:",omitempty"`
	// MountedOn is where the host has mounted the file system instead, and ReadOnly whether all such mounts are read-only.
	MountedOn string `json:",omitempty"`
	ReadOnly  bool   `json:",omitempty"`
	// Local is set if no other node can have this device.
	Local bool `json:",omitempty"`
	// Size is that of a shared device in bytes, or 0 if it is unknown.
	Size int64 `json:",omitempty"`
}

// UnknownUser is how DeviceUse.By begins if no mount or process explains the use.
const UnknownUser = "unmounted, but still used by the kernel"

// Vague reports whether a use names nothing that an administrator could end, so that a message prefers another one.
func (u DeviceUse) Vague() bool { return strings.HasPrefix(u.By, UnknownUser) }

// DifferentDevices reports whether two identities are known to belong to different devices.
func DifferentDevices(a, b string) bool { return a != b && a != "" && b != "" }

// OtherDevice describes a name that does not lead to the device with a service's data.
func OtherDevice(path, found, wanted string) string {
	return path + " is another device (" + found + ") than the service's (" + wanted + "); use a name in /dev/disk/by-id; if it is a copy on all nodes, disable and enable the service"
}

// SmallerDevice describes a device that a node sees at less than the size that a service has used, or returns "".
func SmallerDevice(path string, found, wanted int64) string {
	if found == 0 || found >= wanted {
		return ""
	}
	return fmt.Sprintf("%s has only %d of the service's %d bytes; rescan the device", path, found, wanted)
}

// Flushing is the use of a VM's disk by a node that has not written its cache in time.
var Flushing = DeviceUse{Path: "a disk", By: "still being written from the page cache (sync)", Passive: true}

// DeviceUse describes something outside the cluster's control that uses the device of an <fs>, or a disk of a VM, on a node.
type DeviceUse struct {
	Path string
	ID   string `json:",omitempty"`
	By   string // completes "the device is", as in "mounted on /mnt"
	// Passive is set if the use need not write: a read-only mount, or a process that has opened the device.
	Passive bool `json:",omitempty"`
	// InPlace is set if the only use is a mount on the resource's own mount point, which a start on that node adopts.
	InPlace bool `json:",omitempty"`
}
