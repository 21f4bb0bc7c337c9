package diskuse

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
)

// The host's own kernel can use a VM's disk too: it can have mounted it, and it caches it.

// FlushCache is blockdev.FlushCache for an image. `id` is its recorded identity, which finds the volume of an iSCSI pool.
func FlushCache(image string, id blockdev.ID) error {
	path := Resolve(image)
	if strings.HasPrefix(path, domxml.VolumePrefix) {
		path = "/dev/" + id.Find("").Name()
	}
	return blockdev.FlushCache(path)
}

// FlushCaches flushes the cache of each of the VM's devices that this node has. It accesses no image file.
func (vm VM) FlushCaches() (err error) {
	for _, image := range vm.Images {
		if name := image.Names[len(image.Names)-1]; isDevice(name) || strings.HasPrefix(name, domxml.VolumePrefix) {
			err = errors.Join(err, FlushCache(name, image.Device))
		}
	}
	return err
}

// Mounts are this host's writable mounts of block devices.
type Mounts []mount

type mount struct {
	point string
	uses  []use
}

// MountsIn examines a mount table. It reads only /proc and /sys.
func MountsIn(table mounts.Table) (all Mounts) {
	for _, m := range table {
		// btrfs has a device number of its own.
		if device := cmp.Or(blockdev.Numbered("", m.Number), blockdev.Named("", m.Device)); device != "" && !m.Has("ro") {
			all = append(all, mount{m.Point, usesBelow(device)})
		}
	}
	return all
}

// usesBelow returns a device, and the files and devices that a loop or NBD device in its stack passes its writes to.
func usesBelow(device blockdev.Device) []use {
	all := []use{{Image: Image{Device: device.ID()}, vm: &VM{}, stack: device.Stack()}}
	for _, lower := range device.Stack() {
		for _, path := range lower.Serves() {
			all = append(all, use{Image: Image{Names: []string{path}}, vm: &VM{}})
			if served := blockdev.Named("", path); served != "" {
				all = append(all, usesBelow(served)...)
			}
		}
	}
	return all
}

// Of returns the mounts of the disks on which a VM would start.
func (ms Mounts) Of(vm VM) (found []cluster.ServiceDevice) {
	vm = vm.Only(func(i Image) bool { return !i.LastRun && !i.Shareable })
	for _, disk := range vm.uses() {
		i := slices.IndexFunc(ms, func(m mount) bool { return slices.ContainsFunc(m.uses, disk.overlaps) })
		if i >= 0 {
			found = append(found, cluster.ServiceDevice{Path: disk.Names[0], MountedOn: ms[i].point})
		}
	}
	return found
}

// Facts returns the entries of cluster.NodeHealth.Services from which the cluster foretells a refusal.
func (ms Mounts) Facts(vms []VM) map[string]cluster.ServiceFacts {
	facts := map[string]cluster.ServiceFacts{}
	for _, vm := range vms {
		if disks := ms.Of(vm); len(disks) > 0 {
			facts[vm.Service] = cluster.ServiceFacts{Disks: disks}
		}
	}
	return facts
}
