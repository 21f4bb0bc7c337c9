package doctor

import (
	"context"
	"strings"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/vmrecord"
)

// startGuard checks that libvirt refuses a second copy of a VM, and that no two VMs have the same disk.
func startGuard(_ context.Context, h *host, out *notes) error {
	switch installed := (startguard.Guard{Root: h.path("/")}).Installed(); {
	case len(h.Conf.Nodes) < 2 || len(h.vms()) == 0:
	case !h.Conf.StartGuard:
		out.advise("ccs --change rm start_guard=1", "the start guard is off, so virsh or a playbook can start a VM that is running on another node")
	case !installed:
		out.warn("journalctl -u cmand | grep 'start guard'", "start_guard is set, but cmand has not installed %s", startguard.HookFile)
	}
	var earlier []diskuse.VM
	for _, m := range h.vms() {
		vm := diskuse.Of(m.domain, vmrecord.Unresolved) // the storage may hang
		vm.Service, vm.Name = m.FullName(), m.Name
		if rivals := vm.Only(func(i diskuse.Image) bool { return !i.Variables }).Rivals(earlier); len(rivals) > 0 {
			out.warn("virsh domblklist "+cluster.ShellWord(m.Name), "%s has a disk of %s that is not shareable, so only one of them can run", vm.Service, strings.Join(rivals, ", "))
		}
		if rivals := vm.Only(func(i diskuse.Image) bool { return i.Variables }).Rivals(earlier); len(rivals) > 0 {
			out.warn("virsh edit "+cluster.ShellWord(m.Name)+" # while it is disabled, on its last node: copy the file in <nvram>, and name the copy there",
				"%s has the UEFI variable store of %s, so one would overwrite the other's variables on a common node", vm.Service, strings.Join(rivals, ", "))
		}
		earlier = append(earlier, vm)
	}
	return nil
}
