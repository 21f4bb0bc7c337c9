package vmrecord

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/conf"
)

// Origin identifies an image on local storage. Its own host may replace it, as a restore does. Another host has
// the image only if it sees the same file or device, as with ext4 on a SAN.
type Origin struct {
	Host     string
	Identity string `json:",omitempty"` // of a device, or the inode number and birth time of a file
}

// LocalCopy is the error for a local image in the place of one that another host has.
type LocalCopy struct{ Image, Host string }

func (e LocalCopy) Error() string {
	return fmt.Sprintf("disk %s is a local copy, but the VM's disk is on %s (a disk that the guest only reads needs <readonly/>)", e.Image, e.Host)
}

func (o Origin) check(image string, found Origin) error {
	if o.Host == "" || found.Host == "" || o.Host == found.Host || o.Identity != "" && o.Identity == found.Identity {
		return nil
	}
	return LocalCopy{image, o.Host}
}

// learnPlaces adds the places of the VM's disks that are not known to span nodes. It reports false if some storage did
// not respond. A stopped VM keeps the origin of its disks, and gets none after an administrator has accepted a copy.
func (k Keeper) learnPlaces(ctx context.Context, svc conf.Service, local Local, storage StorageMap) (complete bool) {
	complete = true
	for _, d := range local.Disks {
		if storage[d.Source].spansNodes() {
			continue
		}
		found, err := k.Host.Locate(ctx, svc, d.Source)
		if local.Chains.Accepted && !local.Running {
			found.Origin = storage[d.Source].Origin
		}
		if err != nil {
			complete = false
		} else if found.Kind != "" && (local.Running || storage.Check(d.Source, found) == nil) {
			storage[d.Source] = found.placeOnly()
		}
	}
	return complete
}

// claimLocalImages makes this host the origin of those images of a stopped VM that are local here, and have no other.
func (k Keeper) claimLocalImages(ctx context.Context, svc conf.Service, r Record, storage StorageMap) {
	images := slices.Collect(maps.Values(r.namedImages()))
	for _, d := range r.Disks {
		images = append(images, d.Source)
	}
	for _, image := range images {
		// After an error, the first run records the origin.
		if found, _ := k.Host.Locate(ctx, svc, image); found.Origin.Host != "" && storage.Check(image, found) == nil {
			storage[image] = found
		}
	}
}

// withoutHosts returns the map as every host that sees the same images has it.
func (ps StorageMap) withoutHosts() StorageMap {
	ps = maps.Clone(ps)
	for image, p := range ps {
		p.Origin.Host = ""
		ps[image] = p
	}
	return ps
}
