package diskuse

import (
	"regexp"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/blockdev"
)

// clusterWide matches the names of devices that mean the same data on every host that has them.
var clusterWide = regexp.MustCompile(`^/dev/(drbd|rbd/|disk/by-(id/(wwn|scsi|nvme|virtio|dm-uuid)-|uuid/|partuuid/|path/ip-))`)

// use is an image of a VM, as this node sees it.
type use struct {
	Image
	vm *VM
	// stack has the image's device and those below it. It is empty if the name means another device on this node.
	stack []blockdev.Device
}

func (vm *VM) uses() (all []use) {
	for _, image := range vm.Images {
		u := use{Image: image, vm: vm}
		if device := deviceOf(image.Names); device != "" && !image.Device.Differs(device.ID()) {
			u.stack = device.Stack()
		}
		all = append(all, u)
	}
	return all
}

// keys returns texts of which two uses have one in common if they overlap.
func (u use) keys() []string {
	keys := slices.Clone(u.Names)
	if u.Device != "" {
		keys = append(keys, string(u.Device.Disk()))
	}
	for _, device := range u.stack {
		keys = append(keys, string(device))
	}
	return keys
}

func (u use) builtOn(other use) bool {
	return len(other.stack) > 0 && slices.Contains(u.stack, other.stack[0])
}

// overlaps reports whether two images have data in common. Names count only where an identity is missing.
func (u use) overlaps(other use) bool {
	if u.Device.Overlaps(other.Device) {
		return true
	}
	sameName := func(name string) bool {
		return slices.Contains(other.Names, name) && (!cluster.InDev(name) || clusterWide.MatchString(name) || u.vm.meets(other.vm))
	}
	if !u.Device.Differs(other.Device) && slices.ContainsFunc(u.Names, sameName) {
		return true
	}
	return (u.builtOn(other) || other.builtOn(u)) && u.vm.meets(other.vm)
}

// meets reports whether some node may run both VMs.
func (vm *VM) meets(other *VM) bool {
	if len(vm.Nodes) == 0 || len(other.Nodes) == 0 {
		return !vm.Elsewhere && !other.Elsewhere
	}
	return slices.ContainsFunc(vm.Nodes, func(id cluster.NodeID) bool { return slices.Contains(other.Nodes, id) })
}

// conflicts reports whether a start with this image on this node would harm the other.
func (u use) conflicts(other use) bool {
	harmless := u.Backing && other.Backing || u.Shareable && other.Shareable
	apart := other.Away || other.Variables && !u.vm.meets(other.vm)
	return !harmless && !apart && u.overlaps(other)
}

// Conflicts returns a test for the VMs that must not run beside vm: one of the two writes to an image of the other,
// and they do not both declare it shareable.
func (vm VM) Conflicts() func(other VM) bool {
	own := vm.uses()
	return func(other VM) bool {
		theirs := other.uses()
		return slices.ContainsFunc(own, func(u use) bool { return slices.ContainsFunc(theirs, u.conflicts) })
	}
}

// Rivals returns the services of the other VMs that conflict with vm.
func (vm VM) Rivals(all []VM) (services []string) {
	conflicts := vm.Conflicts()
	for _, other := range all {
		if other.Name != vm.Name && conflicts(other) {
			services = append(services, other.Service)
		}
	}
	return services
}

// AllRivals returns the sorted rivals of the next start of each VM that has some, by service.
func AllRivals(all []VM) map[string][]string {
	byKey := map[string][]use{}
	for i := range all {
		for _, u := range all[i].uses() {
			for _, key := range u.keys() {
				byKey[key] = append(byKey[key], u)
			}
		}
	}
	rivals := map[string][]string{}
	for _, uses := range byKey {
		for _, u := range uses {
			for _, other := range uses {
				if u.inNextStart() && u.vm != other.vm && u.conflicts(other) {
					rivals[u.vm.Service] = append(rivals[u.vm.Service], other.vm.Service)
				}
			}
		}
	}
	for service, names := range rivals {
		rivals[service] = slices.Compact(slices.Sorted(slices.Values(names)))
	}
	return rivals
}
