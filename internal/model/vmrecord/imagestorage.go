package vmrecord

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/conf"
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
}

// spansNodes reports whether the storage is known to be shared or replicated.
func (p ImageStorage) spansNodes() bool {
	return p.Kind == SharedStorage || p.Kind == ReplicatedStorage
}

// StorageMap holds the storage of the images that a VM has written to, by image name. An image that was once on
// shared or replicated storage keeps that place until an administrator says that it has moved. No observation
// changes it, because a path leads to a hidden local file whenever its file system is not mounted.
type StorageMap map[string]ImageStorage

// Guarded reports whether a local file in the place of an image would be an old copy.
func (ps StorageMap) Guarded(image string) bool { return ps[image].spansNodes() }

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

// Check returns an OldCopy error if an image that was found at a place lacks the VM's latest writes.
func (ps StorageMap) Check(image string, found ImageStorage) error {
	if ps.Guarded(image) && found.Kind == LocalStorage {
		return OldCopy{image, ps[image]}
	}
	return nil
}

// MovedCommand returns the commands with which an administrator says that a VM's disks were moved to local storage.
func MovedCommand(service string) string {
	return fmt.Sprintf("clusvcadm -d %s; cmand record restore --moved-disks %[1]s current; clusvcadm -e %[1]s", service)
}

// learnStorage adds the places of the VM's disks to local.Places. For a running VM, it drops the images that
// the VM no longer uses. It reports false if some storage did not respond.
func (k Keeper) learnStorage(ctx context.Context, svc conf.Service, local *Local) (complete bool) {
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	storage, complete := StorageMap{}, true
	maps.Copy(storage, local.Storage)
	if local.Running {
		maps.DeleteFunc(storage, func(image string, _ ImageStorage) bool {
			return !slices.ContainsFunc(local.Disks, func(d Disk) bool { return d.Source == image || slices.Contains(d.Backing, image) })
		})
	}
	for _, d := range local.Disks {
		if storage.Guarded(d.Source) {
			continue
		}
		if found, err := k.Host.Locate(ctx, svc, d.Source); err != nil {
			complete = false
		} else if found.Kind != "" {
			storage[d.Source] = found
		}
	}
	local.Storage = storage
	return complete
}

// StorageOnly returns a record that holds nothing but the places of this node's newest record of a VM. A start
// that uses the state in this node's libvirt needs them too.
func (k Keeper) StorageOnly(svc conf.Service) Record { return Record{Storage: k.newest(&svc).Storage} }
