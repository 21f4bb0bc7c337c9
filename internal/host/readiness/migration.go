package readiness

import (
	"path/filepath"
	"slices"

	"fangnetz/internal/model/cluster"
)

// EndedEarly reports whether a problem means that the check of the VM did not reach its end.
func (p Problem) EndedEarly() bool {
	return p.Need.Kind == cluster.NeedLibvirt || p.Need == cluster.Need{} && p.Severity == cluster.Unknown
}

// ForMigration returns the problems that a migration would meet on the node that has checked the XML of the
// running VM. `last` is the node's report about the VM's definition, which stands if the check ended early.
//
// A missing object other than a disk counts only if `last` has it too. The XML of a running VM has details,
// such as CPU features, that the check judges more strictly than libvirt does.
func (r Report) ForMigration(service string, last cluster.NodeHealth) cluster.NodeHealth {
	found := cluster.NodeHealth{Hooks: r.Hooks}
	if slices.ContainsFunc(r.Problems[service], Problem.EndedEarly) {
		found.Problems = slices.Clone(last.Problems)
	}
	for _, p := range r.Problems[service] {
		same := func(o cluster.Problem) bool { return o.Need == p.Need && o.Affects(service) }
		doubtful := p.Severity == cluster.Blocker && p.Check != diskCheck && !slices.ContainsFunc(last.Problems, same)
		if !doubtful && !slices.ContainsFunc(found.Problems, func(o cluster.Problem) bool { return same(o) && o.Text == p.Text }) {
			found.Problems = append(found.Problems, cluster.Problem{Need: p.Need, Severity: p.Severity, Text: p.Text})
		}
	}
	return found
}

// AwaitsHook reports whether a VM's disk is missing on a node whose libvirt hooks may supply it.
func (r Report) AwaitsHook(service string) bool {
	return r.Hooks && slices.ContainsFunc(r.Problems[service], func(p Problem) bool { return p.Severity == cluster.Blocker && p.Check == diskCheck })
}

// UncheckedDisks is the problem of a node that has never been able to check the disks of a VM. Such a node may
// have an old copy of a disk, and a migration would not notice that.
var UncheckedDisks = Problem{Need: cluster.Need{Kind: cluster.NeedCurrentDisk}, Severity: cluster.Blocker, Check: diskCheck,
	Text: "the node has not been able to check the VM's disks yet"}

func (n Node) hasHooks() bool {
	script, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu")
	scripts, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu.d/*")
	return len(script)+len(scripts) > 0
}
