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
	return fmt.Sprintf("disk %s is a local copy, but the VM's disk is on %s", e.Image, e.Host)
}

func (o Origin) check(image string, found Origin) error {
	if o.Host == "" || found.Host == "" || o.Host == found.Host || o.Identity != "" && o.Identity == found.Identity {
		return nil
	}
	return LocalCopy{image, o.Host}
}

// learnPlaces adds the places of the disks that are not known to span nodes. It reports false if some storage did not
// respond. A stopped VM keeps the origin of its disks, and gets none after an administrator has accepted a copy.
func (k Keeper) learnPlaces(ctx context.Context, svc conf.Service, local Local, storage StorageMap) (complete bool) {
	var images []string
	for _, d := range local.Disks {
		images = append(images, d.Source)
	}
	if !local.HasRun() { // its first start can be on another node
		images = slices.Sorted(maps.Values(local.namedImages()))
	}
	complete = true
	for _, image := range images {
		if storage[image].spansNodes() {
			continue
		}
		found, err := k.Host.Locate(ctx, svc, image)
		if local.Chains.Accepted && !local.Running {
			found.Origin = storage[image].Origin
		}
		switch {
		case err != nil:
			complete = false
		case found.Kind == "", found.spansNodes() && !local.HasRun():
		case local.Running || storage.Check(image, found) == nil:
			storage[image] = found.placeOnly()
		}
	}
	return complete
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
