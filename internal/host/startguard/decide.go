package startguard

import (
	"fmt"
	"slices"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
)

// Start is the start of a domain that concerns a managed VM.
type Start struct {
	Service string
	// Objection is why no node may start this domain.
	Objection string
	// Rivals are the other services that have one of its disks.
	Rivals []string
	// Borrows is set if the Objection applies only while one of the Rivals is not disabled.
	Borrows bool
}

// Examine compares a domain that libvirt is about to start with the managed VMs. It returns nil for an unrelated
// one. It accesses only the domain's own storage.
//
// Without an index, the names of the VM records stand in for it. A damaged index thus stops no unrelated guest.
func (g Guard) Examine(name, definition string) *Start {
	listed, err := g.readIndex()
	vms := listed.VMs
	if err != nil {
		services, _ := vmrecord.InStateDir(g.StateDir, atomicfile.Disk{}).Services()
		if slices.Contains(services, "vm:"+name) {
			return &Start{Service: "vm:" + name}
		}
		return nil
	}
	domain, _ := domxml.Parse(definition) // the name alone identifies a domain that cannot be read
	domain.Name = name
	guest := diskuse.Of(domain, diskuse.Resolve).Writing()
	rivals := guest.Rivals(vms)
	if i := slices.IndexFunc(vms, func(vm diskuse.VM) bool { return vm.Name == name }); i >= 0 {
		start := &Start{Service: vms[i].Service, Rivals: rivals}
		if err := vmrecord.CheckFormer(domain, vms[i].Disks, vms[i].Former, diskuse.Resolve); err != nil {
			start.Objection = fmt.Sprintf("%v; correct the definition, or disable the VM and run '%s'", err, vmrecord.ForgetCommand(start.Service))
		}
		if err := checkDevices(guest, vms[i]); err != nil {
			start.Objection = err.Error()
		}
		return start
	}
	objection := func(service, what string) *Start {
		return &Start{Service: service, Objection: fmt.Sprintf("the domain %s has %s; give the domain its own, or start only that VM, with 'clusvcadm -e %s'", name, what, service)}
	}
	if i := slices.IndexFunc(vms, guest.SameUUID); i >= 0 {
		return objection(vms[i].Service, "its UUID")
	}
	if len(rivals) > 0 {
		start, conflicts := objection(rivals[0], "one of its disks"), guest.Conflicts()
		corrupts := func(vm diskuse.VM) bool { return conflicts(vm.Only(func(i diskuse.Image) bool { return i.Backing })) }
		start.Rivals, start.Borrows = rivals, !slices.ContainsFunc(vms, corrupts)
		return start
	}
	return nil
}

// CheckArrival returns an error if a managed VM would migrate to other devices than its own.
func (g Guard) CheckArrival(name, definition string) error {
	vms := g.Managed()
	domain, err := domxml.Parse(definition)
	if i := slices.IndexFunc(vms, func(vm diskuse.VM) bool { return vm.Name == name }); i >= 0 && err == nil {
		return checkDevices(diskuse.Of(domain, diskuse.Resolve), vms[i])
	}
	return nil
}

func checkDevices(guest, managed diskuse.VM) error {
	for _, found := range guest.Images {
		for _, recorded := range managed.Images {
			if recorded.Guarded && recorded.Names[0] == found.Names[0] && recorded.Device.Differs(found.Device) {
				err := vmrecord.OtherDevice{Image: found.Names[0], Recorded: recorded.Device, Found: found.Device}
				return fmt.Errorf("%w; %s", err, vmrecord.Remedy(managed.Service, err))
			}
		}
	}
	return nil
}

// Managed returns the VMs in the index. There are none if it is missing or damaged.
func (g Guard) Managed() []diskuse.VM {
	listed, _ := g.readIndex()
	return listed.VMs
}

// Released returns the released VMs in the index.
func (g Guard) Released() []Released {
	listed, _ := g.readIndex()
	return listed.Released
}

// ReleasedAs returns the released VMs of which a domain would be a second copy. The name alone identifies only one whose
// UUID is unknown, because two hosts can have unrelated guests of one name.
func (g Guard) ReleasedAs(name, definition string) []Released {
	released := g.Released()
	if len(released) == 0 {
		return nil
	}
	domain, _ := domxml.Parse(definition) // a domain that cannot be read has neither UUID nor disks
	guest := diskuse.Of(domain, diskuse.Resolve).Writing()
	conflicts := guest.Conflicts()
	return slices.DeleteFunc(released, func(r Released) bool {
		byName := r.Name == name && (r.UUID == "" || guest.UUID == "")
		return !byName && !guest.SameUUID(r.VM) && !conflicts(r.VM)
	})
}
