package vmrecord

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/model/conf"
)

// A node is fit for a VM only if it sees the disk that the guest has. The holder records the size of each device, and the
// share of each image. Only a proven difference counts, so an unknown value proves nothing.

// Share identifies an image on a network file system. It needs no write to the share, which root may not be allowed.
type Share struct {
	Source string // what is mounted, such as nas:/vm
	// Type is the file system, if its server gives an image the same Inode under each of its addresses.
	Type  string `json:",omitempty"`
	Inode uint64 `json:",omitempty"`
	// Changed is a ctime that the image has had, in Unix milliseconds on the server's clock. No user can set a ctime, and
	// each write advances it.
	Changed int64 `json:",omitempty"`
	// Early is set while Changed may be too early to tell the image from the copy on its former share.
	Early bool `json:",omitempty"`
}

// replicaSkew allows for the clocks and caches of the servers of one replicated file system.
const replicaSkew = time.Minute

func (s Share) isOtherFile(found Share) bool {
	return s.Type != "" && s.Type == found.Type && s.Inode != found.Inode
}

// isElsewhere reports whether another source is mounted. That can be another address of the same export.
func (s Share) isElsewhere(found Share) bool {
	return s.Source != "" && found.Source != "" && s.Source != found.Source
}

// isAhead reports whether the image that was found elsewhere has missed a change.
func (s Share) isAhead(found Share) bool {
	skew := replicaSkew.Milliseconds()
	if s.isOtherFile(found) {
		skew = 0
	}
	return s.isElsewhere(found) && found.Changed != 0 && found.Changed+skew < s.Changed
}

// OtherShare is the error for a copy of an image on another share.
type OtherShare struct{ Image, Recorded, Found string }

func (e OtherShare) Error() string {
	return fmt.Sprintf("disk %s is a copy on %s, but the VM's disk is on %s", e.Image, e.Found, e.Recorded)
}

// SmallerDevice is the error for a device that a node sees at less than the size that the guest has.
type SmallerDevice struct {
	Image           string
	Recorded, Found int64
}

func (e SmallerDevice) Error() string {
	return fmt.Sprintf("disk %s has only %d of the VM's %d bytes", e.Image, e.Found, e.Recorded)
}

// checkSameDisk is the part of StorageMap.Check for the size and the share.
func (p ImageStorage) checkSameDisk(image string, found ImageStorage) error {
	switch {
	case 0 < found.Size && found.Size < p.Size:
		return SmallerDevice{image, p.Size, found.Size}
	case p.Share.isAhead(found.Share), p.Share.isElsewhere(found.Share) && p.Share.isOtherFile(found.Share):
		return OtherShare{image, p.Share.Source, found.Share.Source}
	}
	return nil
}

// placeOnly returns the storage without what only the holder can tell.
func (p ImageStorage) placeOnly() ImageStorage {
	p.Size, p.Share, p.NotOpen = 0, Share{}, false
	return p
}

// following returns the recorded storage with the size and the share that the holder has found. A stopped VM thus follows
// a cold move to another share, but never a return to an older copy. It follows no shrink, because an edit can make a
// node the holder that has missed the growth. An explicit enable accepts a shrink (Forget.Shrunk).
func (p ImageStorage) following(found ImageStorage, running bool) ImageStorage {
	otherDisk := found.NotOpen || p.Device.Differs(found.Device) || p.Share.isAhead(found.Share)
	if found.Kind != SharedStorage || otherDisk {
		return p
	}
	grown := 0 < p.Size && p.Size < found.Size
	if found.Size != 0 && running || grown {
		p.Size = found.Size
	}
	p.Share = p.Share.following(found.Share, running)
	return p
}

// following takes the time once, so that the record does not change with each write. A stopped VM has not used a new
// share yet. If the inode does not reveal the former share, the time is taken again when it has left that copy behind.
func (s Share) following(found Share, running bool) Share {
	if found.Source == "" { // the lookup may have failed
		return s
	}
	timed := s.Source == found.Source && s.Inode == found.Inode && s.Changed != 0
	early := s.Early || s.isElsewhere(found) && !s.isOtherFile(found)
	switch {
	case timed && s.Early && s.Changed+replicaSkew.Milliseconds() < found.Changed:
		return found
	case timed, !running && s.Source == "":
		return s
	case !running:
		found.Changed = 0
	}
	found.Early = early
	return found
}

// awaitsWrites reports whether a later write of the guest would change the record.
func (l Local) awaitsWrites() bool {
	return l.Running && slices.ContainsFunc(l.Disks, func(d Disk) bool { return l.Storage[d.Source].Share.Early })
}

// lookTime limits Keeper.followDisks. Storage that hangs must not delay a record or a search.
const lookTime = time.Second

// followDisks updates the sizes and shares in `storage` from this node, which must be the VM's holder. It returns what
// it has found.
func (k Keeper) followDisks(ctx context.Context, svc conf.Service, disks []Disk, storage StorageMap, running bool) StorageMap {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	seen := StorageMap{}
	for _, d := range disks {
		if recorded := storage[d.Source]; recorded.Kind == SharedStorage {
			seen[d.Source], _ = k.Host.Locate(ctx, svc, d.Source) // after an error, nothing changes
			storage[d.Source] = recorded.following(seen[d.Source], running)
		}
	}
	return seen
}

// RunningStorage returns the storage of a VM that runs on this node, as it is now. The record can be seconds behind, and
// has an early time for each share.
func (k Keeper) RunningStorage(ctx context.Context, svc conf.Service) StorageMap {
	r := k.newest(&svc)
	storage := maps.Clone(r.Storage)
	for image, found := range k.followDisks(ctx, svc, r.Disks, storage, true) {
		if p := storage[image]; p.Share.Source == found.Share.Source {
			p.Share = found.Share
			storage[image] = p
		}
	}
	return storage
}
