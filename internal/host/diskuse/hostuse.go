package diskuse

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/blockdev"
)

// The host itself can use a VM's disk too: it can mount it, have a program write to it, and it caches it.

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
		if name := image.Names[len(image.Names)-1]; cluster.InDev(name) || strings.HasPrefix(name, domxml.VolumePrefix) {
			err = errors.Join(err, FlushCache(name, image.Device))
		}
	}
	return err
}

// HostUse is something on this host that may write to a device or file.
type HostUse struct {
	cluster.DeviceUse
	Point string // its mount point, if the host itself has mounted it
}

// Survey is resource.HostUses. A key is MAJOR:MINOR of a device, or the path of a file.
type Survey func(hidden bool, wanted func(key string) bool) map[string]HostUse

// Of returns, by service, what may write to the disks on which some VMs would start.
func (survey Survey) Of(vms []VM, hidden bool) map[string][]HostUse {
	var disks []use
	for _, vm := range vms {
		vm = vm.Only(func(i Image) bool { return !i.LastRun && !i.Shareable })
		disks = append(disks, vm.uses()...)
	}
	reached := map[string][]use{}
	uses := survey(hidden, func(key string) bool {
		written := writtenThrough(key)
		for _, disk := range disks {
			if slices.ContainsFunc(written, disk.receives) {
				reached[key] = append(reached[key], disk)
			}
		}
		return len(reached[key]) > 0
	})
	found := map[string][]HostUse{}
	for _, key := range slices.Sorted(maps.Keys(uses)) {
		for _, disk := range reached[key] {
			u := uses[key]
			u.Path = disk.Names[0]
			found[disk.vm.Service] = append(found[disk.vm.Service], u)
		}
	}
	return found
}

// receives reports whether writes to another image reach this one. Those to the device below a logical volume do not, because
// LVM's own commands make them.
func (u use) receives(written use) bool {
	below := u.builtOn(written) && !written.builtOn(u) && !u.Device.Overlaps(written.Device)
	return !below && u.overlaps(written)
}

// writtenThrough returns the images that a key of a Survey stands for.
func writtenThrough(key string) []use {
	if filepath.IsAbs(key) {
		return []use{{Image: Image{Names: []string{key}}, vm: &VM{}}}
	}
	if device := blockdev.Numbered("", key); device != "" {
		return usesBelow(device)
	}
	return nil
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

// Facts returns the entries of cluster.NodeHealth.Services from which the cluster foretells a refusal.
func (survey Survey) Facts(vms []VM) map[string]cluster.ServiceFacts {
	facts := map[string]cluster.ServiceFacts{}
	for service, uses := range survey.Of(vms, false) {
		var disks []cluster.ServiceDevice
		for _, u := range uses {
			if u.Point != "" {
				disks = append(disks, cluster.ServiceDevice{Path: u.Path, MountedOn: u.Point})
			}
		}
		facts[service] = cluster.ServiceFacts{Disks: disks}
	}
	return facts
}
