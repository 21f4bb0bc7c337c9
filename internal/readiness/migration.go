package readiness

import (
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/cluster"
)

// Blocked returns why a VM failed a member's last check, or the empty string.
func (t *Table) Blocked(node cluster.NodeID, service string) string { return t.blocked[node][service] }

// Confirmed returns the blockers that an earlier summary also contains. It returns none
// for a node with libvirt hooks, which may provide what is missing when the VM arrives.
func (r Report) Confirmed(service, earlier string) string {
	unconfirmed := func(p Problem) bool { return r.Hooks || !strings.Contains(earlier, p.Text) }
	return slices.DeleteFunc(slices.Clone(r.Problems[service]), unconfirmed).Summary(cluster.Blocker)
}

func (n Node) hasHooks() bool {
	script, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu")
	scripts, _ := filepath.Glob(n.Root + "/etc/libvirt/hooks/qemu.d/*")
	return len(script)+len(scripts) > 0
}
