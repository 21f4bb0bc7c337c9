package doctor

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/conf"
)

// libvirt records the versions of libvirtd and QEMU.
func libvirt(ctx context.Context, h *host, out *notes) error {
	if !slices.ContainsFunc(h.Conf.Services, func(s conf.Service) bool { return s.VM != nil }) {
		return nil
	}
	text, err := h.Run(ctx, "virsh", "-c", conf.DefaultURI, "version", "--daemon")
	if errors.Is(err, exec.ErrNotFound) {
		out.advise("apt-get install libvirt-clients || dnf install libvirt-client", "cannot check the libvirt and QEMU versions, because virsh is not installed")
		return nil
	}
	if ctx.Err() != nil {
		// Report a timeout as an incomplete check: a newly started libvirtd is slow while it probes QEMU.
		return err
	}
	if err != nil {
		out.fault(readiness.RestartLibvirt(h.Root), "libvirtd is not responding, so no VM can start on the node: %v", err)
		return nil
	}
	for line := range strings.Lines(text) {
		what, release, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch what {
		case "Running hypervisor":
			name, number, _ := strings.Cut(release, " ")
			out.fact("release", name, number)
		case "Running against daemon":
			out.fact("release", "libvirt", release)
		}
	}
	return nil
}

// autostart reports managed VMs that libvirt would start at boot.
func autostart(_ context.Context, h *host, out *notes) error {
	for _, svc := range h.Conf.Services {
		if svc.VM != nil && h.exists("/etc/libvirt/qemu/autostart", filepath.Base(svc.Name)+".xml") {
			out.warn("virsh autostart --disable "+svc.Name, "libvirt autostart is enabled for %s, so the node starts the VM at boot even if it runs on another node", svc.FullName())
		}
	}
	return nil
}

// locks checks libvirt's disk locking, the last protection against two hosts writing to one disk. It also
// reports the disks that the locking does not cover.
func locks(_ context.Context, h *host, out *notes) error {
	vms := h.vms()
	if len(h.Conf.Nodes) < 2 || len(vms) == 0 {
		return nil
	}
	manager, err := h.LockManager(h.path("/etc"))
	if err != nil {
		return err
	}
	unlocked := manager == "" || manager == "nop"
	if unlocked && h.Conf.StartGuard {
		return nil // the guard refuses the second start that a lock would
	}
	if unlocked {
		out.advise("editor /etc/libvirt/qemu.conf # lock_manager = \"lockd\"; for block devices also file_lockspace_dir in qemu-lockd.conf", "libvirt disk locking is disabled (lock_manager in qemu.conf); only fencing and QEMU's file locks prevent two nodes from writing to the same disk")
		return nil
	}
	spaces := lines(h.read("/etc/libvirt/qemu-" + manager + ".conf"))
	covers := slices.ContainsFunc(spaces, func(line string) bool { return strings.Contains(line, "lockspace_dir") })
	for _, m := range vms {
		for _, d := range m.domain.Disks {
			switch {
			case !d.Writable():
			case d.Type == "network":
				out.advise("virsh dumpxml "+m.Name, "libvirt's lock manager %s does not cover the disk of %s on %s, because it locks only files and block devices", manager, m.FullName(), d.Source.Protocol)
			case d.Type == "block" && manager == "lockd" && !covers:
				out.warn("editor /etc/libvirt/qemu-lockd.conf # file_lockspace_dir on shared storage", "libvirt's lock on block device %s of %s is not visible to other nodes; set file_lockspace_dir to a shared directory", d.Path(), m.FullName())
			}
		}
	}
	return nil
}
