package daemon

import (
	"context"
	"fmt"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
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

// AbortMigration asks the source node to abort the migration or disk move of a VM. The VM keeps running there, unless
// the migration has already completed. The reply to the original migration request reports the outcome.
func (d *Daemon) AbortMigration(ctx context.Context, service string) error {
	var source cluster.NodeID
	by := server.Caller(ctx) // the user lookup can be slow, so it must not run on the loop
	if !d.query(ctx, func() {
		by = d.userAtNode(by)
		if m := d.core.Manager(); m != nil && (m.Moving(service) || m.DiskMove(service).Active()) {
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
		problem = d.abortHere(ctx, service, by)
	default:
		problem = d.askMember(ctx, source, abortTime, func(q *question) unreplicated { return unreplicated{Abort: &abort{*q, service, by}} }).Problem
	}
	if problem != "" {
		return &wire.Refusal{Code: wire.Invalid, Message: problem}
	}
	return nil
}

// abortHere cancels a disk move on this node, or a migration from it. It returns the reason if that is not
// possible, and "" on success.
func (d *Daemon) abortHere(ctx context.Context, service, by string) string {
	problem, cause := errStopping.Message, fmt.Errorf("%w by %s", cluster.ErrMigrationAborted, by)
	d.runOnLoop(ctx, func() []local.Effect {
		effects, aborted := d.core.AbortDiskMove(time.Now(), service, cause.Error())
		for t, cancel := range d.cancels {
			if a, ok := t.Action.(rgmanager.Migrate); ok && a.Service == service {
				d.log.Info("aborting a migration", "service", service, "by", by)
				cancel(cause)
				aborted = true
			}
		}
		switch m := d.core.Manager(); {
		case aborted:
			problem = ""
		case m != nil && m.DiskMove(service).Active():
			problem = service + " is already switching to its new image"
		default:
			problem = service + " is no longer being migrated"
		}
		return effects
	})
	return problem
}
