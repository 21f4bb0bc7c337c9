package daemon

import (
	"context"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Only a running guest proves that a commit was its own, and that an overlay is not. Its record is therefore renewed before
// a planned stop, and before a check can refuse a request because of that record.

const (
	// renewTime limits that renewal, which a hung libvirtd or share must not turn into a refusal.
	renewTime = 7 * time.Second
	// spreadTime is how long the members may then take to store a new record.
	spreadTime = 2 * time.Second
	// forcedRenewTime limits both before clusvcadm --force-off.
	forcedRenewTime = time.Second
)

// renewRecord is SyncRecord for a running VM, with short limits. It reports whether the record has changed.
func (s *recordSyncer) renewRecord(ctx context.Context, service string) (changed bool) {
	state := func() (owner cluster.NodeID, version cluster.RecordVersion) {
		s.query(ctx, func() {
			if m := s.core.Manager(); s.recordRefusal(service).Result == cluster.Success && len(m.MayRunOn(service)) == 1 {
				owner = m.MayRunOn(service)[0]
				role, _ := m.RecordRole(service, owner)
				version = role.Version
			}
		})
		return owner, version
	}
	owner, before := state()
	if before.IsZero() {
		return false
	}
	asking, cancel := context.WithTimeout(ctx, renewTime)
	defer cancel()
	s.askMember(asking, owner, renewTime, func(q *question) unreplicated { return unreplicated{Sync: &recordSync{*q, service}} })
	_, after := state()
	if c, err := s.ActiveConfig(ctx); err == nil {
		storing, cancel := context.WithTimeout(ctx, spreadTime)
		defer cancel()
		_, _ = s.awaitStored(storing, service, c) // a start waits for its record anyway
	}
	return after != before
}

// renewBeforeStop calls renewRecord if an administrator or a relocation has caused a stop.
func (x *Executor) renewBeforeStop(ctx context.Context, a rgmanager.Stop) {
	if a.Forced {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, forcedRenewTime)
		defer cancel()
	}
	if planned := a.Requested || a.Restarts || len(a.For) > 0; x.renewRecord != nil && (a.Forced || planned && !a.Hard) {
		x.renewRecord(ctx, a.Service)
	}
}
