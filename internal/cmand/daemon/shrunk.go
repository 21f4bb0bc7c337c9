package daemon

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
)

// This file finds the size on which the online nodes agree, for the rule in replaced.go.

// sizedDevice is a device as the cluster has recorded it.
type sizedDevice struct {
	ID   blockdev.ID `json:",omitempty"`
	Size int64
}

// seenSize is the size of a device on one node, or zero if the node cannot tell.
type seenSize struct {
	Size int64
	// Current is set if the node has just read the size from the storage.
	Current bool `json:",omitempty"`
}

// agreedSize returns the size on which the nodes agree, or 0. If a node is away or cannot tell, the others may all have
// missed a growth. One of them must then have the size from the storage.
func agreedSize(seen []seenSize, nodeAway bool) int64 {
	told := slices.DeleteFunc(slices.Clone(seen), func(s seenSize) bool { return s.Size == 0 })
	if len(told) == 0 || slices.ContainsFunc(told, func(s seenSize) bool { return s.Size != told[0].Size }) {
		return 0
	}
	allTold := !nodeAway && len(told) == len(seen)
	if allTold || slices.ContainsFunc(told, func(s seenSize) bool { return s.Current }) {
		return told[0].Size
	}
	return 0
}

// shrunkDevices returns the smaller sizes that an enable would accept, by path. No device is rescanned unless a node
// already sees it as smaller.
func (d *Daemon) shrunkDevices(ctx context.Context, s restingService) map[string]int64 {
	suspects, shrunk := map[string]sizedDevice{}, map[string]int64{}
	smaller := func(path string, size int64) bool { return 0 < size && size < s.sizes[path].Size }
	for path, seen := range d.askSizes(ctx, s, s.sizes, false) {
		if slices.ContainsFunc(seen, func(found seenSize) bool { return smaller(path, found.Size) }) {
			suspects[path] = s.sizes[path]
		}
	}
	for path, seen := range d.askSizes(ctx, s, suspects, true) {
		if size := agreedSize(seen, s.nodeAway); smaller(path, size) {
			shrunk[path] = size
		} else if size == 0 {
			d.log.Warn("the smaller device is not accepted, because a rescan on the online nodes does not confirm its size", "service", s.name, "device", path)
		}
	}
	return shrunk
}

// askSizes returns what each online node of a service sees, by path.
func (d *Daemon) askSizes(ctx context.Context, s restingService, devices map[string]sizedDevice, rescan bool) map[string][]seenSize {
	answers := make([]answer, len(s.online))
	var wg sync.WaitGroup
	for i, id := range s.online {
		q := replacementQuestion{Service: s.name, Sizes: maps.Clone(devices), Rescan: rescan}
		if i > 0 && !rescan { // all nodes would read the same metadata, and a sick one would delay each enable
			maps.DeleteFunc(q.Sizes, func(_ string, device sizedDevice) bool { return lvm.IsVolume(device.ID) })
		}
		if len(q.Sizes) > 0 {
			wg.Go(func() { answers[i] = d.askReplacement(ctx, id, q) })
		}
	}
	wg.Wait()
	seen := map[string][]seenSize{}
	for path := range devices {
		for _, a := range answers {
			seen[path] = append(seen[path], a.Sizes[path])
		}
	}
	return seen
}

// seeSizes answers replacementQuestion.Sizes. It leaves out what it cannot read, and the names of other devices.
func (d *Daemon) seeSizes(ctx context.Context, svc conf.Service, q replacementQuestion) map[string]seenSize {
	volumes := sync.OnceValues(func() (map[blockdev.ID]int64, error) { return lvm.Local.Sizes(ctx) })
	seen := map[string]seenSize{}
	for path, recorded := range q.Sizes {
		var device blockdev.Device
		switch {
		case lvm.IsVolume(recorded.ID):
			sizes, _ := volumes()
			seen[path] = seenSize{sizes[recorded.ID], true}
		case filepath.IsAbs(path):
			device = blockdev.Numbered("", blockdev.Number(path))
		case recorded.ID != "": // a volume of a pool, or a file system that is named by its UUID or label
			device = recorded.ID.Find("")
		case !cluster.IsTree(q.Service):
			found, _ := d.o.Hypervisor.Locate(ctx, svc, path)
			seen[path] = seenSize{Size: found.Size}
		}
		if device != "" && !recorded.ID.Differs(device.ID()) {
			seen[path] = seeSize(ctx, device, path, q.Rescan)
		}
	}
	return seen
}

func seeSize(ctx context.Context, device blockdev.Device, path string, rescan bool) seenSize {
	if !rescan {
		return seenSize{Size: device.Size()}
	}
	if !filepath.IsAbs(path) {
		path = "/dev/" + device.Name()
	}
	err := blockdev.Rescan(ctx, path)
	return seenSize{device.Size(), err == nil && device.SizedByStorage()}
}
