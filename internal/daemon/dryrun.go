package daemon

import (
	"context"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/rgmanager"
	"fangnetz/internal/socket"
	"fangnetz/internal/wire"
)

// managerCopy is a copy of the manager as it stands, for what would keep the loop waiting;
// nil without quorum. also is called on the loop at the same moment.
func (l *link) managerCopy(ctx context.Context, also func()) (*rgmanager.Manager, error) {
	var state []byte
	var err error
	if !l.query(ctx, func() {
		if m := l.replica.Manager(); m != nil {
			state, err = m.Snapshot()
			also()
		}
	}) {
		return nil, errStopping
	}
	if err != nil || state == nil {
		return nil, err
	}
	return rgmanager.Restore(state)
}

// dryRun says what an action would lead to, as this node sees the cluster: a drain may
// take thousands of steps.
func (d *Daemon) dryRun(ctx context.Context, a wire.Action) (wire.Answer, error) {
	var request rgmanager.Request
	by := socket.Caller(ctx)
	m, err := d.managerCopy(ctx, func() { request = d.toRequest("dry run", by, a) })
	switch {
	case err != nil:
		return wire.Answer{}, err
	case m == nil:
		return wire.Answer{Result: cluster.NoQuorum}, nil
	}
	return d.tryRequest(ctx, m, request), nil
}

// Objections say what an update would be refused for.
func (d *Daemon) Objections(ctx context.Context, text []byte) ([]string, error) {
	text = conf.Portable(text)
	var now *conf.Config
	m, err := d.managerCopy(ctx, func() { now = d.conf() })
	if err != nil || m == nil {
		return nil, err
	}
	for _, a := range m.Step(rgmanager.Proposed{From: d.local, Text: string(text)}) {
		if r, ok := a.(rgmanager.Reply); ok && r.Result == cluster.Failure {
			return []string{r.Problem}, nil
		}
	}
	return d.objections(ctx, now, string(text)), nil
}

// Candidates says how well each node suits a service, or each of all.
func (d *Daemon) Candidates(ctx context.Context, service string) (map[string][]cluster.Candidate, error) {
	all := map[string][]cluster.Candidate{}
	m, err := d.managerCopy(ctx, func() {})
	if err != nil || m == nil {
		return all, err
	}
	for _, s := range m.Status(0).Services {
		if service == "" || s.Name == service {
			all[s.Name] = m.Candidates(s.Name)
		}
	}
	return all, nil
}
