package cluster

import (
	"fmt"
	"strings"
)

// MiB is an amount of memory in mebibytes.
type MiB int64

// String formats the amount with at most two decimals, such as "512 MiB" or "1.5 GiB".
func (m MiB) String() string {
	if m < 1024 {
		return fmt.Sprintf("%d MiB", int64(m))
	}
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.2f", float64(m)/1024), "0"), ".") + " GiB"
}

// Bytes returns the amount in bytes, as a float64 for use in metrics.
func (m MiB) Bytes() float64 { return float64(m) * (1 << 20) }

// Size is the memory and CPU count of a host or a VM. The zero value means unknown.
type Size struct {
	Memory MiB `json:"memory_mib"`
	CPUs   int `json:"cpus"`
}

// Plus returns the sum of two sizes.
func (s Size) Plus(o Size) Size { return Size{s.Memory + o.Memory, s.CPUs + o.CPUs} }

// Max returns the larger memory and the larger CPU count of two sizes.
func (s Size) Max(o Size) Size { return Size{max(s.Memory, o.Memory), max(s.CPUs, o.CPUs)} }

// Guest is a libvirt domain on one node.
type Guest struct {
	Name    string `json:"name"`
	Running bool   `json:"running"`
	Size
}

// Capacity holds the size of a node and the resources allocated on it.
type Capacity struct {
	Host Size `json:"host"`
	// Usable is the memory for VMs: the host's memory minus memory_reserve, scaled by memory_overcommit.
	Usable MiB `json:"usable_mib"`
	// Allocated counts running VMs, managed or not, and starts and migrations in progress.
	Allocated Size `json:"allocated"`
	// Unmanaged are the node's domains that cluster.conf does not list, sorted by name.
	Unmanaged []Guest `json:"unmanaged,omitempty"`
}

// Free returns the memory that further VMs can use. It is negative on an overcommitted node.
func (c Capacity) Free() MiB { return c.Usable - c.Allocated.Memory }

// Violation lists the services of an anti-affinity group that share a node.
type Violation struct {
	Group    string   `json:"group"`
	Node     NodeID   `json:"node"`
	Services []string `json:"services"`
}

// Describe returns the violation as a sentence, given the name of its node.
func (v Violation) Describe(node string) string {
	return fmt.Sprintf("anti-affinity group %s is violated: %s run on %s", v.Group, strings.Join(v.Services, " and "), node)
}

// VMDisk is a disk in the definition of a VM.
type VMDisk struct {
	Target string `json:"target"`           // such as vda
	Device string `json:"device"`           // disk, cdrom, floppy or lun
	Source string `json:"source,omitempty"` // a path, POOL/VOLUME, or a network protocol
	Format string `json:"format,omitempty"`
}
