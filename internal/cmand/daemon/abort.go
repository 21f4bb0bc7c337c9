package daemon

import (
	"context"
	"fmt"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// abortTime is how long the source of a migration may take to answer an abort.
const abortTime = 5 * time.Second

// abort asks the source node of a migration to abort it.
type abort struct {
	question
	Service string
	By      string // the user and node that requested the abort
}

// AbortMigration asks the source node to abort the migration of a VM. The VM keeps running there, unless
// the migration has already completed. The reply to the original migration request reports the outcome.
func (d *Daemon) AbortMigration(ctx context.Context, service string) error {
	var source cluster.NodeID
	by := server.Caller(ctx) // the user lookup can be slow, so it must not run on the loop
	if !d.query(ctx, func() {
		by = d.userAtNode(by)
		if m := d.core.Manager(); m != nil && m.Moving(service) {
			r, _ := m.Ownership(service)
			source = r.Owner
		}
	}) {
		return errStopping
	}
	problem := service + " is not being migrated"
	switch source {
	case 0:
	case d.self:
		if !d.query(ctx, func() { problem = d.abortHere(service, by) }) {
			return errStopping
		}
	default:
		problem = d.askMember(ctx, source, abortTime, func(q *question) unreplicated { return unreplicated{Abort: &abort{*q, service, by}} }).Problem
	}
	if problem != "" {
		return &wire.Refusal{Code: wire.Invalid, Message: problem}
	}
	return nil
}

// abortHere cancels a migration from this node. It returns the reason if that is not possible, and "" on
// success. It runs on the event loop.
func (d *Daemon) abortHere(service, by string) (problem string) {
	for t, cancel := range d.cancels {
		if a, ok := t.Action.(rgmanager.Migrate); ok && a.Service == service {
			d.log.Info("aborting a migration", "service", service, "by", by)
			cancel(fmt.Errorf("%w by %s", cluster.ErrMigrationAborted, by))
			return ""
		}
	}
	return service + " is no longer being migrated"
}
