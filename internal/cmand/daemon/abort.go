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

// abortTime is what the source of a migration has to answer.
const abortTime = 5 * time.Second

// abort asks the source of a migration to give it up.
type abort struct {
	question
	Service string
	By      string // the user and node that asked for it
}

// AbortMigration has the source of a machine's migration give it up. The machine keeps
// running where it was, unless it had arrived. The request for the migration is answered
// with what came of it.
func (d *Daemon) AbortMigration(ctx context.Context, service string) error {
	var source cluster.NodeID
	by := server.Caller(ctx) // asks for the user's name, which may take long: not on the loop
	if !d.query(ctx, func() {
		by = d.userAtNode(by)
		if m := d.core.Manager(); m != nil && m.Moving(service) {
			r, _ := m.Record(service)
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
		problem = d.askMember(ctx, source, abortTime, func(q *question) aside { return aside{Abort: &abort{*q, service, by}} }).Problem
	}
	if problem != "" {
		return &wire.Refusal{Code: wire.Invalid, Message: problem}
	}
	return nil
}

// abortHere ends a migration from this node. problem says why it could not; empty: it
// could. The loop's alone.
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
