package vmrecord

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// Kind is the kind of storage that holds a disk image. The empty value means that it is unknown.
type Kind string

// The kinds of storage.
const (
	SharedStorage     Kind = "shared"     // other nodes may see the same image
	ReplicatedStorage Kind = "replicated" // DRBD copies the image to other nodes
	LocalStorage      Kind = "local"      // only this node sees the image
)

// ImageStorage is where a node finds a disk image.
type ImageStorage struct {
	Kind  Kind
	Mount string `json:",omitempty"` // the mount point of the file system; empty for a device or a network disk
	// Device is the identity of a block device. Releases before 0.7 do not write it.
	Device blockdev.ID `json:",omitempty"`
	// Size is that of a shared block device, in bytes. Releases before 0.9 write neither this field nor Share.
	Size  int64 `json:",omitempty"`
	Share Share `json:",omitzero"`
	// Origin is set for local storage. Releases before 0.12 do not write it.
	Origin Origin `json:",omitzero"`
	// NotOpen is set if the VM runs on this node, but not on the file that was found. It is not stored.
	NotOpen bool `json:"-"`
}

// spansNodes reports whether the storage is known to be shared or replicated.
func (p ImageStorage) spansNodes() bool {
	return p.Kind == SharedStorage || p.Kind == ReplicatedStorage
}

// StorageMap holds the storage of the images that a VM has written to, by image name. An image that was once on
// shared or replicated storage keeps that place until an administrator says that it has moved. No observation
// changes it, because a path leads to a hidden local file whenever its file system is not mounted, and
// the name of a device can mean another one on each node and in each boot.
type StorageMap map[string]ImageStorage

// Guarded reports whether a local file in the place of an image can be an old copy.
func (ps StorageMap) Guarded(image string) bool {
	return ps[image].spansNodes() || ps[image].Origin.Host != ""
}

// Devices returns the identities that a start compares, by image.
func (ps StorageMap) Devices() map[string]string {
	known := map[string]string{}
	for image, p := range ps {
		if p.spansNodes() && p.Device != "" {
			known[image] = string(p.Device)
		}
	}
	return known
}

// OldCopy is the error for a local file in the place of a shared or replicated image.
type OldCopy struct {
	Image    string
	Recorded ImageStorage
}

func (e OldCopy) Error() string {
	if e.Recorded.Mount == "" {
		return fmt.Sprintf("disk %s is on a local disk, but the VM last used it on a %s device, so this copy may be old", e.Image, e.Recorded.Kind)
	}
	return fmt.Sprintf("the %s file system %s is not mounted, so disk %s is an old local copy", e.Recorded.Kind, e.Recorded.Mount, e.Image)
}

// OtherDevice is the error for a name that leads to another block device than the VM's.
type OtherDevice struct {
	Image           string
	Recorded, Found blockdev.ID
}

func (e OtherDevice) Error() string {
	return fmt.Sprintf("disk %s is another device (%s) than the VM's (%s)", e.Image, e.Found, e.Recorded)
}

// Remedy returns the advice for an error of StorageMap.Check, and for those of IsChainRefusal.
func Remedy(service string, err error) string {
	switch {
	case errors.As(err, new(OtherDevice)):
		return "use a name in /dev/disk/by-id, or, only if you have replaced the device, run here: " + MovedCommand(service)
	case errors.As(err, new(SmallerDevice)):
		return "rescan the device on this node, or, only if you have shrunk it, run: " + MovedCommand(service)
	case errors.As(err, new(NewerOverlay)):
		return "start the node that ran the VM last, or name the snapshot in the definition, or, only to discard its writes, run: " + MovedCommand(service)
	case errors.As(err, new(OtherBacking)):
		return "put the former file back, or start the node that has merged a snapshot into it, or, only if it has the same data or that snapshot, run: " + MovedCommand(service)
	case errors.As(err, new(Template)):
		return "give the VM a copy of that file, or, only if the other VM no longer needs it, run: " + MovedCommand(service)
	case errors.As(err, new(LocalCopy)):
		return "start the VM on that host, or, only if this copy is current, run here: " + MovedCommand(service)
	case errors.As(err, new(OtherShare)):
		return "mount the VM's share and correct /etc/fstab, or, only if this copy is current, run: " + MovedCommand(service)
	}
	return "mount the storage, or, only if you have moved the disk there, run: " + MovedCommand(service)
}

// Check returns an error if an image that was found at a place lacks the VM's latest writes, or a part of its disk.
func (ps StorageMap) Check(image string, found ImageStorage) error {
	switch recorded := ps[image]; {
	case !recorded.spansNodes():
		return recorded.Origin.check(image, found.Origin)
	case recorded.Device.Differs(found.Device):
		return OtherDevice{image, recorded.Device, found.Device}
	case found.Kind == LocalStorage:
		return OldCopy{image, recorded}
	default:
		return recorded.checkSameDisk(image, found)
	}
}

// MovedCommand returns the commands with which an administrator says that a VM's disks were moved to local storage,
// or that its devices were replaced.
func MovedCommand(service string) string {
	return fmt.Sprintf("clusvcadm -d %s; cmand record restore --moved-disks %[1]s current; clusvcadm -e %[1]s", service)
}

// learnStorage adds the places of the VM's disks to local.Storage. For a running VM, it drops the images that
// the VM no longer uses. It reports false if some storage did not respond.
func (k Keeper) learnStorage(ctx context.Context, svc conf.Service, local *Local) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	storage := StorageMap{}
	maps.Copy(storage, local.Storage)
	media := local.media()
	if local.Running {
		kept := local.devices()
		for _, image := range media {
			kept = append(kept, mediumPrefix+image)
		}
		for _, d := range local.Unplugged() {
			kept = append(kept, d.Named)
		}
		maps.DeleteFunc(storage, func(image string, _ ImageStorage) bool {
			uses := func(d Disk) bool { return d.Source == image || slices.Contains(d.Backing, image) }
			return !slices.ContainsFunc(local.Disks, uses) && !slices.Contains(kept, image)
		})
	}
	complete = k.learnPlaces(ctx, svc, *local, storage)
	k.followDisks(ctx, svc, local.Disks, storage, local.Running)
	local.Storage = storage
	k.learnDevices(ctx, svc, &local.Record)
	for _, image := range media {
		if local.Storage.MediumMount(image) != "" {
			continue
		}
		// The next refresh repeats a lookup that fails.
		if found, _ := k.Host.Locate(ctx, svc, image); found.spansNodes() && found.Mount != "" {
			local.Storage[mediumPrefix+image] = found.placeOnly()
		}
	}
	return complete
}

// mediumPrefix marks the CD images in a StorageMap. A local copy of one is as good as the original, so no start
// compares their storage.
const mediumPrefix = "medium:"

// MediumMount returns the mount point of the share on which a CD image was seen, or "". While that is not mounted, the
// image is late and not deleted.
func (ps StorageMap) MediumMount(image string) string { return ps[mediumPrefix+image].Mount }

// media returns the CD images without which the VM may start.
func (r Record) media() (images []string) {
	if !strings.Contains(r.Definition, "cdrom") {
		return nil
	}
	domain, _ := domxml.Parse(r.Definition) // an invalid definition has no disks
	for _, d := range domain.Disks {
		if domain.Dispensable(d) {
			images = append(images, d.Image())
		}
	}
	return images
}

// devices returns the images that may be block devices. It includes those on which the VM has yet to run, because its
// first start can be on another node.
func (r Record) devices() (images []string) {
	for _, d := range r.Disks {
		if place := r.Storage[d.Source]; cluster.InDev(d.Source) || place.spansNodes() && place.Mount == "" {
			images = append(images, d.Source)
		}
		images = append(images, slices.DeleteFunc(slices.Clone(d.Backing), func(image string) bool { return !cluster.InDev(image) })...)
	}
	if strings.Contains(r.Definition, "/dev/") || r.File.Named != nil {
		for _, image := range slices.Sorted(maps.Values(r.namedImages())) {
			if cluster.InDev(image) {
				images = append(images, image)
			}
		}
	}
	return images
}

// learnDevices adds the identities that a record lacks, as this node sees them. It never replaces one.
func (k Keeper) learnDevices(ctx context.Context, svc conf.Service, r *Record) {
	if svc.Domain != "" && !slices.Contains(k.Conf.AllowedNodes(svc.Domain), k.Store.local) {
		return
	}
	storage := StorageMap{}
	maps.Copy(storage, r.Storage)
	for _, image := range r.devices() {
		if storage[image].Device != "" {
			continue
		}
		// The next refresh repeats a lookup that fails.
		if found, _ := k.Host.Locate(ctx, svc, image); found.Device != "" && storage.Check(image, found) == nil {
			storage[image] = found.placeOnly()
		}
	}
	if !r.HasRun() && !r.Chains.Accepted { // its first start can be on another node
		k.claimLocalImages(ctx, svc, *r, storage)
	}
	r.Storage = storage
}

// StorageOnly returns a record that holds nothing but the places and Chains of this node's newest record of a VM. A start
// that uses the state in this node's libvirt needs them too.
func (k Keeper) StorageOnly(svc conf.Service) Record {
	r := k.newest(&svc)
	return Record{Storage: r.Storage, Chains: r.Chains}
}
