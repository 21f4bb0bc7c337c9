package readiness

import (
	"path/filepath"
	"slices"

	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
)

// EndedEarly reports whether a problem means that the check of the VM did not reach its end.
func (p Problem) EndedEarly() bool {
	return p.Need.Kind == cluster.NeedLibvirt || p.Need == cluster.Need{} && p.Severity == cluster.Unknown
}

// ForMigration returns the problems that a migration would meet on the node that has checked the XML of the
// running VM. `last` is the node's report about the VM's definition, which stands if the check ended early.
func (r Report) ForMigration(service string, last cluster.NodeHealth) cluster.NodeHealth {
	found := cluster.NodeHealth{Hooks: r.Hooks}
	if slices.ContainsFunc(r.Problems[service], Problem.EndedEarly) {
		found.Problems = slices.Clone(last.Problems)
	}
	for _, link := range r.Portless {
		found.Portless = append(found.Portless, cluster.PortlessProblem(link, service))
	}
	for _, p := range r.Problems[service] {
		same := func(o cluster.Problem) bool { return p.like(o.Need, o.Cause, o.Text) && o.Affects(service) }
		if !slices.ContainsFunc(found.Problems, same) {
			found.Problems = append(found.Problems, cluster.Problem{Need: p.Need, Cause: p.Cause, Severity: p.Severity, Text: p.Text})
		}
	}
	return found
}

// AwaitsHook reports whether a VM's disk is missing on a node whose libvirt hooks may supply it.
func (r Report) AwaitsHook(service string) bool {
	return r.Hooks && slices.ContainsFunc(r.Problems[service], func(p Problem) bool { return p.Severity == cluster.Blocker && p.Check == diskCheck })
}

// like reports whether another problem has the same need and cause. One of release 0.8 has only a text.
func (p Problem) like(n cluster.Need, c cluster.Cause, text string) bool {
	if p.Cause == "" || c == "" {
		return p.Need == n && p.Text == text
	}
	return p.Need == n && p.Cause == c
}

func (p Problem) leftToLibvirt() bool {
	return (&cluster.Problem{Need: p.Need, Severity: p.Severity}).LeftToLibvirt()
}

// MigrationProblem returns why a live migration between the nodes of two reports would fail, or "" if no reason
// is known. It leaves out the problems for which the cluster refuses the target (cluster.Move.Forbids).
//
// The reports describe the VM's definition. A need that the source does not meet either is no reason, because
// the guest runs without it. Nor is a need that a hook on the target may meet.
func MigrationProblem(service string, source, target Report) string {
	if source.HostUUID != "" && source.HostUUID == target.HostUUID {
		return cluster.SameHostUUID(source.HostUUID)
	}
	own := source.Problems[service]
	if text := own.Summary(cluster.MigrationBlocker); text != "" || target.Hooks {
		return text
	}
	harmless := func(p Problem) bool {
		return !p.leftToLibvirt() || slices.ContainsFunc(own, func(o Problem) bool { return p.like(o.Need, o.Cause, o.Text) })
	}
	return slices.DeleteFunc(slices.Clone(target.Problems[service]), harmless).Summary(cluster.Blocker)
}

// UncheckedDisks is the problem of a node that has never been able to check the disks of a VM. Such a node may
// have an old copy of a disk, and a migration would not notice that.
var UncheckedDisks = *causeDisksUnchecked.problem(cluster.Need{Kind: cluster.NeedCurrentDisk}, cluster.Blocker, diskCheck, "")

// hooks returns libvirt's hook scripts for QEMU, without the start guard.
func (n Node) hooks() []string {
	script, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu")
	scripts, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu.d/*")
	suppliesNothing := func(path string) bool { return path == n.Root+startguard.HookFile }
	return append(script, slices.DeleteFunc(scripts, suppliesNothing)...)
}
