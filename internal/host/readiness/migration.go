package readiness

import (
	"path/filepath"
	"slices"

	"fangnetz/internal/model/cluster"
)

// PreventsArrival reports whether a problem of this severity on the target makes a migration fail.
func PreventsArrival(s cluster.Severity) bool {
	return s == cluster.Blocker || s == cluster.Failing || s == cluster.Hung
}

// StillUnmet describes the problems that prevent a migration of the service to this node. It considers only
// the needs that also had a problem in `earlier`. On a node with libvirt hooks, every problem of severity
// Blocker is ignored, because a hook may fix it, for example by creating a missing object.
func (r Report) StillUnmet(service string, earlier []cluster.Problem) string {
	confirmed := slices.DeleteFunc(slices.Clone(r.Problems[service]), func(p Problem) bool {
		known := slices.ContainsFunc(earlier, func(e cluster.Problem) bool { return e.Need == p.Need })
		return !known || r.Hooks && p.Severity == cluster.Blocker
	})
	return confirmed.Summary(cluster.Hung, cluster.Failing, cluster.Blocker)
}

func (n Node) hasHooks() bool {
	script, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu")
	scripts, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu.d/*")
	return len(script)+len(scripts) > 0
}
