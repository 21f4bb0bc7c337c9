package daemon

import (
	"context"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Only a running guest proves that a commit was its own, and that an overlay is not. Its record is therefore renewed before
// a planned stop, and before a check can refuse a request because of that record.

const (
	// renewTime limits that renewal, which a hung libvirtd or share must not turn into a refusal.
	renewTime = 7 * time.Second
	// spreadTime is how long the members may then take to store a new record.
	spreadTime = 2 * time.Second
	// forcedRenewTime limits the renewal before clusvcadm --force-off.
	forcedRenewTime = time.Second
)

// rereadRecord has the owner of a running VM publish its state, and reports whether the record has changed.
func (s *recordSyncer) rereadRecord(ctx context.Context, service string) (changed bool) {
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
	return after != before
}

// renewRecord is rereadRecord before a check, which reads the record from each member's disk.
func (s *recordSyncer) renewRecord(ctx context.Context, service string) (changed bool) {
	changed = s.rereadRecord(ctx, service)
	ctx, cancel := context.WithTimeout(ctx, spreadTime)
	defer cancel()
	for needed := true; needed; {
		s.query(ctx, func() { needed = s.core.Manager() != nil && s.core.Manager().RecordNeeded(service) })
		needed = needed && wait.Sleep(ctx, syncPoll) == nil
	}
	return changed
}

// renewBeforeStop renews the record of a VM if an administrator or a relocation has caused its stop.
func (x *Executor) renewBeforeStop(ctx context.Context, a rgmanager.Stop) {
	switch {
	case x.syncer == nil:
	case a.Forced:
		ctx, cancel := context.WithTimeout(ctx, forcedRenewTime)
		defer cancel()
		x.syncer.rereadRecord(ctx, a.Service)
	case a.Hard:
	case a.Restarts:
		x.syncer.renewRecord(ctx, a.Service)
	case a.Requested, len(a.For) > 0:
		x.syncer.rereadRecord(ctx, a.Service)
	}
}
