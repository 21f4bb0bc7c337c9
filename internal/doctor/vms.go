package doctor

import (
	"context"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/domxml"
	"fangnetz/internal/readiness"
)

// vm is a managed VM that may run on this node.
type vm struct {
	conf.Service
	domain domxml.Domain // empty if the definition cannot be read
	alone  bool          // no other node may run it
}

// readMachines reads the definitions of all VMs that may run on this node. Errors are
// left to the readiness check.
func readMachines(ctx context.Context, h Host) []vm {
	var all []vm
	for _, svc := range readiness.VMsOf(h.Conf, h.Node.ID) {
		text, err := h.Definition(svc)
		if text == "" && err == nil {
			text, _ = h.Run(ctx, "virsh", "-c", conf.DefaultURI, "dumpxml", "--inactive", svc.Name)
		}
		domain, _ := domxml.Parse(text)
		all = append(all, vm{svc, domain, len(readiness.AllowedNodes(h.Conf, svc.Domain)) == 1})
	}
	return all
}

// vmReadiness turns the result of the readiness check into findings.
func vmReadiness(ctx context.Context, h *host, say *notes) error {
	vms := readiness.VMsOf(h.Conf, h.Node.ID)
	if len(vms) == 0 {
		return nil
	}
	report := h.Readiness(ctx, readiness.Request{VMs: vms, Timeout: checkTime - 5*time.Second})
	if report.HostUUID != "" {
		say.fact("host uuid", report.HostUUID, "libvirt")
	}
	for _, svc := range vms {
		for _, p := range report.Problems[svc.FullName()] {
			severity, effect := cluster.FoundWarning, ""
			switch p.Severity {
			case cluster.Blocker:
				severity, effect = cluster.FoundError, " cannot start on this node"
			case cluster.MigrationBlocker:
				severity, effect = cluster.FoundAdvice, " cannot be live-migrated"
			}
			say.add(p.Check, severity, p.Command, svc.FullName()+effect+": "+p.Text)
		}
		if h.DiskDifferences == nil {
			continue
		}
		for _, difference := range h.DiskDifferences(svc) {
			say.add("disks", cluster.FoundWarning, "virsh domblklist "+svc.Name,
				svc.FullName()+": "+difference+"; the cluster keeps using this disk, but update the definition or XML file if the change is permanent")
		}
	}
	return nil
}
