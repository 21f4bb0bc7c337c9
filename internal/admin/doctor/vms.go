package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// vm is a managed VM that may run on this node.
type vm struct {
	conf.Service
	domain domxml.Domain // empty if the definition cannot be read
	alone  bool          // true if this is the only node that may run the VM
}

// readVMs reads the definitions of all VMs that may run on this node. It ignores errors, because
// vmReadiness reports them.
func readVMs(ctx context.Context, h Host) []vm {
	var all []vm
	for _, svc := range readiness.VMsOf(h.Conf, h.Node.ID) {
		text, err := h.Definition(svc)
		if text == "" && err == nil {
			text, _ = h.Run(ctx, "virsh", "-c", conf.DefaultURI, "dumpxml", "--inactive", svc.Name)
		}
		domain, _ := domxml.Parse(text)
		all = append(all, vm{svc, domain, len(h.Conf.AllowedNodes(svc.Domain)) == 1})
	}
	return all
}

// disks records the IDs of the block devices that the VMs write to, for comparison between nodes.
func disks(ctx context.Context, h *host, out *notes) error {
	for _, m := range h.vms() {
		for _, d := range m.domain.Disks {
			if id := h.survey.DeviceID(ctx, d.Path()); id != "" && d.Writable() && !m.alone {
				out.fact("disk", d.Path(), string(id))
			}
		}
	}
	return nil
}

// vmReadiness checks that this node has what its VMs need, such as storage and bridges, and records the
// problems as findings.
func vmReadiness(ctx context.Context, h *host, out *notes) error {
	vms := readiness.VMsOf(h.Conf, h.Node.ID)
	if len(vms) == 0 {
		return nil
	}
	report := h.Readiness(ctx, readiness.Request{VMs: vms, Pinned: readiness.Pinned(h.Conf), Timeout: checkTime - 5*time.Second})
	if report.HostUUID != "" {
		out.fact("host uuid", report.HostUUID, "libvirt")
	}
	nfs(h, out, report.Uses)
	shareNames(h, out, used(report.Uses, cluster.NeedMount))
	bridgedTraffic(ctx, h, out, report.Uses)
	noteWiring(h, out, vms, report)
	var problems []readiness.Problem
	// The keys hold only the severity and the text, because the other fields differ between VMs.
	services := map[readiness.Problem][]string{}
	for _, svc := range vms {
		for _, p := range report.Problems[svc.FullName()] {
			key := readiness.Problem{Severity: p.Severity, Text: p.Text}
			if services[key] == nil {
				problems = append(problems, p)
			}
			services[key] = append(services[key], svc.FullName())
		}
	}
	for _, p := range problems {
		out.problem(p, services[readiness.Problem{Severity: p.Severity, Text: p.Text}])
	}
	for _, svc := range vms {
		if h.XMLFile != nil {
			if path, text := h.XMLFile(svc); text != "" {
				out.fact("definition", path, digest([]byte(text)))
			}
		}
		if h.DiskDifferences == nil {
			continue
		}
		for _, difference := range h.DiskDifferences(svc) {
			out.add("disks", cluster.FoundWarning, "virsh domblklist "+svc.Name,
				svc.FullName()+": "+difference+"; the cluster keeps the disks that the VM last ran on, but update the definition or XML file if the change is permanent")
		}
	}
	return nil
}

// effects maps the severity of a problem to the severity of its finding and to the consequence for VMs.
var effects = map[cluster.Severity]struct{ severity, text string }{
	cluster.Hung:                {cluster.FoundError, " cannot run on the node"},
	cluster.Failing:             {cluster.FoundError, " cannot run on the node"},
	cluster.Blocker:             {cluster.FoundError, " cannot start on the node"},
	cluster.StartBlocker:        {cluster.FoundError, " cannot start on the node"},
	cluster.MigrationBlocker:    {cluster.FoundAdvice, " cannot be live-migrated"},
	readiness.RelocationBlocker: {cluster.FoundAdvice, " cannot be relocated"},
	// Unchecked is advice rather than a warning, because an administrator cannot fix it.
	cluster.Unchecked: {cluster.FoundAdvice, ""},
}

// maxNamed is the maximum number of VMs that a finding names.
const maxNamed = 5

// problem records the result of a check or probe as one finding for all services that it affects.
func (n *notes) problem(p readiness.Problem, services []string) {
	effect, subject := effects[p.Severity], strings.Join(services[:min(len(services), maxNamed)], ", ")
	if p.Need.Kind == cluster.NeedMedium {
		effect.severity, effect.text = cluster.FoundWarning, " would start on the node with an empty drive"
	}
	if p.Cause == cluster.CauseLeftOut {
		effect.text = " would start on the node without a disk"
	}
	if p.Advisory() {
		effect.severity = cluster.FoundAdvice
	}
	if more := len(services) - maxNamed; more > 0 {
		subject += " and " + cluster.Plural(more, "other VM")
	}
	if subject != "" {
		subject += effect.text + ": "
	}
	n.add(p.Check, cmp.Or(effect.severity, cluster.FoundWarning), p.Command, subject+p.Text)
}

// guestAccess names the VMs that lack a device which is needed in an emergency. Each change takes a restart.
func guestAccess(_ context.Context, h *host, out *notes) error {
	var noDisplay, noChannel []string
	for _, m := range h.vms() {
		if unreadable := m.domain.Name == ""; unreadable {
			continue
		}
		if types, _ := m.domain.Displays(); !slices.Contains(types, "vnc") {
			noDisplay = append(noDisplay, m.FullName())
		}
		if !m.domain.HasAgentChannel() {
			noChannel = append(noChannel, m.FullName())
		}
		if m.domain.LacksACPI() {
			out.warn(fmt.Sprintf(cluster.NoACPIRemedy, cluster.ShellWord(m.Name)), cluster.NoACPIWarning, m.FullName())
		}
	}
	if len(noDisplay) > 0 {
		out.advise("virt-xml NAME --add-device --graphics vnc,listen=none # applies at the next start",
			"without a VNC display, luci has no console for %s", cluster.Abbreviate(noDisplay))
	}
	if len(noChannel) > 0 {
		out.advise("virt-xml NAME --add-device --channel unix,target.type=virtio,target.name=org.qemu.guest_agent.0 # applies at the next start",
			"without an agent channel, heartbeat and ready cannot watch %s", cluster.Abbreviate(noChannel))
	}
	return nil
}
