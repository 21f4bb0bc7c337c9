package daemon

import (
	"context"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// keptLocks checks whether a VM's owner would keep the locks on the VM's storage during a relocation, which
// would then only restart the VM on the same node. It returns the reason, or "" if none is known. Only an
// owner with DLM lockspaces is asked, so other relocations do not wait for a check.
func (h *healthChecks) keptLocks(ctx context.Context, a wire.Action) string {
	if a.Verb != cluster.Relocate || !strings.HasPrefix(a.Service, "vm:") {
		return ""
	}
	questions := map[cluster.NodeID]health.Question{}
	h.query(ctx, func() {
		if m := h.core.Manager(); m != nil {
			r, _ := m.Record(a.Service)
			if leaves := r.Owner != 0 && r.Owner != a.Target; leaves && len(m.Storage(r.Owner).Lockspaces) > 0 {
				questions[r.Owner] = health.Question{Services: []string{a.Service}}
			}
		}
	})
	for _, answer := range h.askChecks(ctx, checkTime, questions) {
		if answer.Ready != nil {
			return answer.Ready.Problems[a.Service].Summary(readiness.RelocationBlocker)
		}
	}
	return ""
}
