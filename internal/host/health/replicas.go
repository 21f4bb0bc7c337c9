package health

import (
	"context"
	"slices"

	"fangnetz/internal/model/cluster"
)

// SetReplicas sets cluster.NodeHealth.Replicas in the report, and checks the VMs whose replicas have changed. The end of
// a resynchronization is reported only after that check, because a rolling reboot then relies on this node's problems.
func (m *Monitor) SetReplicas(ctx context.Context, replicas []cluster.Replica) {
	defer m.replicasSet()
	m.mu.Lock()
	before := m.replicas
	m.mu.Unlock()
	var healed Question
	for _, r := range replicas {
		same := func(old cluster.Replica) bool {
			old.Percent, old.SyncMinutes = r.Percent, r.SyncMinutes
			return old == r
		}
		switch {
		case slices.ContainsFunc(before, same):
		case r.Link == cluster.MirrorInSync && len(before) > 0:
			healed.Services = append(healed.Services, r.Service)
		default:
			m.Recheck(r.Service)
		}
	}
	if len(healed.Services) > 0 {
		_, _ = m.CheckNow(ctx, healed, 2*gateTimeout) // the periodic probes follow
	}
	m.update(ctx, func() { m.replicas = replicas })
}
