package vmrecord

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

const (
	// maxFormer limits the length of FileState.Former, which grows because a backup tool can leave an
	// overlay behind at every run.
	maxFormer = 64
	// fileTime is the timeout for reading the VM's XML file in Keeper.Refresh, which then continues without
	// the file.
	fileTime = 2 * time.Second
)

// XMLFile is the file from which a node creates a VM (xmlfile or path). It is zero if there is none.
type XMLFile struct {
	Path, Text string
	Modified   int64 // in milliseconds since the epoch
}

// FileState describes the XML file that a VM record's disks were last compared with, which is the file on Node.
// Each node can have its own file, and usually only one file is updated when the VM's disks change.
type FileState struct {
	Node  cluster.NodeID
	UUID  string            `json:",omitempty"`
	Named map[string]string // image names keyed by disk target; nil if Node has no file
	// Other is set if the file describes a different VM than the record.
	Other bool `json:",omitempty"`
	// Former are the images that the VM ran on earlier and does not use any more, oldest first. They are
	// also kept for a VM without a file; see former.go.
	Former []string `json:",omitempty"`
	// Detached are the images that were detached from the VM, but that the XML file still lists as disks.
	Detached []string `json:",omitempty"`
}

// ForFile compares the record with a node's XML file, and returns it with File and Disks updated. If the
// record was last compared with the same node's file, a difference is an administrator's edit. If it was last
// compared with another node's file, the given file may instead be outdated.
func (c Copy) ForFile(file XMLFile, node cluster.NodeID) (Record, error) {
	r, seen := c.Record, c.File
	if seen.Node == 0 { // the record is from release 0.3, or the VM had no file
		seen = FileState{Node: node, UUID: r.UUID, Former: seen.Former}
	}
	r.File = FileState{Node: node, Former: seen.Former}
	if file.Text == "" {
		return r.avoidingFormer(), nil
	}
	domain, err := domxml.Open(file.Text)
	if err != nil {
		return c.Record, err
	}
	r.File.UUID, r.File.Named = domain.UUID, durableImages(domain)
	foreign := seen.Node != node
	predates := foreign && file.Modified <= c.Version.Modified
	hasUUID, sameUUID := domain.UUID != "", domxml.SameUUID(domain.UUID, seen.UUID)
	switch {
	case r.UUID == "", domxml.SameUUID(domain.UUID, r.UUID):
	case sameUUID && (hasUUID || maps.Equal(r.File.Named, seen.Named)):
		r.File.Other = seen.Other
	// The file has a UUID that differs from the record's. It can still describe the same VM, because libvirt
	// generates a different UUID on each node that defines a VM from the same template.
	case hasUUID:
		elsewhere := foreign || c.File.Node == 0 && c.Version.Holder != node
		replaced := !elsewhere && seen.UUID != ""
		r.File.Other = replaced || !r.sharesDevice(domain)
		if r.File.Other && predates && len(r.Disks) > 0 {
			return c.Record, fmt.Errorf("%s is older than the VM record and describes another VM (UUID %s, expected %s); "+
				"copy the file from the node that ran the VM last, or touch it to replace that VM", file.Path, domain.UUID, r.UUID)
		}
	default:
		r.File.Other = len(r.Disks) > 0 && !predates && !r.sharesDevice(domain)
	}
	if r.File.Other {
		return r, nil
	}
	r.Disks = slices.Clone(r.Disks)
	for i, d := range r.Disks {
		if image := r.File.Named[d.Target]; foreign && (seen.Named == nil || image != seen.Named[d.Target]) {
			left := slices.Contains(seen.Former, image) || slices.Contains(d.Backing, image)
			r.Disks[i] = d.against(image, left || predates)
			r.Disks[i].Reverted = slices.Contains(seen.Former, image) && !predates
		}
	}
	for _, target := range slices.Sorted(maps.Keys(r.File.Named)) {
		image := r.File.Named[target]
		inUse := slices.ContainsFunc(r.Disks, func(d Disk) bool { return d.Target == target || d.Source == image })
		missed := foreign && slices.Contains(seen.Former, image) && seen.Named[target] != image
		if !inUse && (missed || slices.Contains(seen.Detached, image)) {
			r.File.Detached = append(r.File.Detached, image)
		}
	}
	return r.avoidingFormer(), nil
}

// against returns d with Outdated, Hotplugged and Defined recomputed for the XML file of another node.
// `image` is what that file names for the disk's target, or "" if the file lacks the disk. `stale` is true if
// the file is outdated.
func (d Disk) against(image string, stale bool) Disk {
	temporary := d.temporary()
	d.Outdated, d.Hotplugged, d.Defined = "", false, false
	switch {
	case image == "":
		d.Hotplugged, d.Defined = true, !temporary
	case image != d.Source && stale:
		d.Outdated = image
	}
	return d
}

// durableImages returns the images of a domain's writable, non-transient disks, keyed by target, such as vda.
func durableImages(domain *domxml.Document) map[string]string {
	images := map[string]string{}
	for _, e := range domain.Disks {
		if e.Durable() {
			images[e.Target.Dev] = e.Image()
		}
	}
	return images
}

// sharesDevice reports whether a definition has a MAC address of the recorded VM, or boots from one of its
// images. Other disks are not considered, because a data disk can be moved to another VM.
func (r Record) sharesDevice(domain *domxml.Document) bool {
	if recorded, err := domxml.Open(r.Definition); err == nil {
		if slices.ContainsFunc(domain.MACs(), func(mac string) bool { return slices.Contains(recorded.MACs(), mac) }) {
			return true
		}
	}
	return r.bootsFromOwnImage(domain)
}

// bootsFromOwnImage reports whether the first disk of a definition is or was an image of the recorded VM.
func (r Record) bootsFromOwnImage(domain *domxml.Document) bool {
	first := slices.IndexFunc(domain.Disks, domxml.Disk.Durable)
	if first < 0 {
		return false
	}
	image := domain.Disks[first].Image()
	return slices.Contains(r.File.Former, image) || slices.ContainsFunc(r.Disks, func(d Disk) bool {
		return !d.temporary() && (d.Source == image || d.Outdated == image || slices.Contains(d.Backing, image))
	})
}

// describes reports whether the domain with the given UUID is the recorded VM. A VM that is created from a
// file without a UUID gets a new UUID at every start.
func (r Record) describes(uuid string) bool {
	fromFile := r.File.Named != nil && !r.File.Other && (r.File.UUID == "" || domxml.SameUUID(r.File.UUID, uuid))
	return r.UUID == "" || domxml.SameUUID(r.UUID, uuid) || fromFile
}

// followFile copies the FileState of the previous record, base, to l, the state that was read from libvirt. If
// the VM is running, it also updates File.Former and File.Detached from the images now in use.
func (l *Local) followFile(base Record) {
	if l.File = base.File; !l.Running || l.InTransition {
		return
	}
	// A file without a UUID is only guessed to describe a different VM. Drop that guess while the VM runs,
	// because a running VM cannot have been replaced.
	l.File.Other = l.File.Other && l.File.UUID != ""
	inUse := func(image string) bool {
		return slices.ContainsFunc(l.Disks, func(d Disk) bool { return d.Source == image })
	}
	former := slices.Clone(base.File.Former)
	for _, d := range base.Disks {
		if !d.temporary() && !slices.Contains(former, d.Source) {
			former = append(former, d.Source)
		}
	}
	former = slices.DeleteFunc(former, inUse)
	// Drop entries from the middle. The oldest must stay, because an XML file that was never updated still
	// names them.
	if excess := len(former) - maxFormer; excess > 0 {
		former = slices.Delete(former, maxFormer/2, maxFormer/2+excess)
	}
	l.File.Former, l.File.Detached = former, slices.DeleteFunc(slices.Clone(l.File.Detached), inUse)
	if len(former) == 0 {
		l.File.Former = nil // an empty FileState is not encoded
	}
	l.Record = l.avoidingFormer()
}

// forFile calls ForFile with this node's XML file. On error it returns the record unchanged.
func (k Keeper) forFile(ctx context.Context, svc conf.Service, c Copy) (Record, error) {
	if svc.VM == nil || svc.VM.XMLFile == "" && svc.VM.Path == "" {
		c.File = FileState{Former: c.File.Former}
		return c.avoidingFormer(), nil
	}
	file, err := k.Host.DefinitionFile(ctx, svc)
	if err != nil {
		return c.Record, err
	}
	return c.ForFile(file, k.Store.local)
}
