package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/readiness"
	"fangnetz/internal/rgmanager"
	"fangnetz/internal/wire"
)

// preflightTimeout limits the readiness check of a dry run. clusvcadm waits longer.
const preflightTimeout = 10 * time.Second

// preflightQuestion asks a member for a readiness check on behalf of a dry run or a migration.
type preflightQuestion struct {
	question
	Services  []string
	MigrateTo map[string][]string `json:",omitempty"` // as in readiness.Request
	Live      string              `json:",omitempty"` // as in readiness.Request
}

// preflight is the readiness check of one dry run.
type preflight struct {
	conf       *conf.Config
	services   []string                               // the VMs that would be started or migrated
	migrations map[cluster.NodeID]map[string][]string // by source node and service, the target's name
	reports    map[cluster.NodeID]readiness.Report
	silent     map[cluster.NodeID]string // why a node has no report
	warnings   []string
}

// tryRequest simulates a request twice: first to learn which VMs it moves, then with the
// starts and migrations failing that the readiness check predicts to fail.
func (d *Daemon) tryRequest(ctx context.Context, m *rgmanager.Manager, r rgmanager.Request) wire.Answer {
	p := &preflight{conf: m.Conf(), migrations: map[cluster.NodeID]map[string][]string{},
		reports: map[cluster.NodeID]readiness.Report{}, silent: map[cluster.NodeID]string{}}
	result, owner, t := m.Try(r, p.collect)
	if len(p.services) > 0 && d.o.Readiness != nil {
		d.askPreflight(ctx, p)
		result, owner, t = m.Try(r, p.predict)
		t.Warnings = p.warnings
		for i, c := range t.Candidates {
			if reason := p.reports[c.Node].Problems[r.Service].Summary(cluster.Blocker); reason != "" {
				t.Candidates[i].Reason = strings.TrimPrefix(c.Reason+"; not ready: "+reason, "; ")
			}
		}
	}
	return wire.Answer{Result: result, Owner: owner, Problem: t.Problem, DryRun: &t}
}

// collect records an operation and lets it succeed.
func (p *preflight) collect(a rgmanager.Action) string {
	service := ""
	switch a := a.(type) {
	case rgmanager.Start:
		service = a.Service
	case rgmanager.Migrate:
		service = a.Service
		if p.migrations[a.On] == nil {
			p.migrations[a.On] = map[string][]string{}
		}
		p.migrations[a.On][service] = []string{p.conf.NodeName(a.To)}
	}
	if strings.HasPrefix(service, "vm:") {
		p.services = append(p.services, service)
	}
	return ""
}

// predict returns why an operation would fail, or the empty string.
func (p *preflight) predict(a rgmanager.Action) string {
	switch a := a.(type) {
	case rgmanager.Start:
		p.warn(a.Service, a.On)
		return p.reports[a.On].Problems[a.Service].Summary(cluster.Blocker)
	case rgmanager.Migrate:
		p.warn(a.Service, a.On)
		p.warn(a.Service, a.To)
		source := p.reports[a.On]
		if !slices.Contains(p.migrations[a.On][a.Service], p.conf.NodeName(a.To)) {
			source.Problems = nil // they concern the route to another node
		}
		return readiness.MigrationProblem(a.Service, source, p.reports[a.To])
	}
	return ""
}

func (p *preflight) warn(service string, node cluster.NodeID) {
	text := cmp.Or(p.silent[node], p.reports[node].Problems[service].Summary(cluster.Caution, cluster.Unknown))
	warning := fmt.Sprintf("%s on %s: %s", service, p.conf.NodeName(node), text)
	if text != "" && slices.Contains(p.services, service) && !slices.Contains(p.warnings, warning) {
		p.warnings = append(p.warnings, warning)
	}
}

// askPreflight asks all members at once, because a failed start moves on to another node.
func (d *Daemon) askPreflight(ctx context.Context, p *preflight) {
	ctx, cancel := context.WithTimeoutCause(ctx, preflightTimeout+2*readinessGrace, errLate)
	defer cancel()
	answers := make([]answer, len(p.conf.Nodes))
	var wg sync.WaitGroup
	for i, n := range p.conf.Nodes {
		supported := false
		if d.query(ctx, func() { supported = n.ID == d.local || d.readiness.Has(n.ID) }); !supported {
			answers[i].Problem = "the node has just joined or runs an older release"
			continue
		}
		wg.Go(func() {
			answers[i] = d.askMember(ctx, n.ID, preflightTimeout, func(q *question) aside {
				return aside{Preflight: &preflightQuestion{question: *q, Services: p.services, MigrateTo: p.migrations[n.ID]}}
			})
		})
	}
	wg.Wait()
	for i, n := range p.conf.Nodes {
		if r := answers[i].Ready; r != nil {
			p.reports[n.ID] = *r
		} else {
			p.silent[n.ID] = "readiness was not checked: " + answers[i].Problem
		}
	}
}

func (d *Daemon) answerPreflight(ctx context.Context, c *conf.Config, q preflightQuestion) {
	vms := slices.DeleteFunc(readiness.VMsOf(c, d.local), func(svc conf.Service) bool { return !slices.Contains(q.Services, svc.FullName()) })
	report, err := d.checkReadiness(ctx, c, readiness.Request{VMs: vms, MigrateTo: q.MigrateTo, Live: q.Live, Timeout: min(q.Time, readinessTimeout)})
	a := answer{ID: q.ID, Ready: &report}
	if err != nil {
		a.Ready, a.Problem = nil, err.Error()
	}
	d.broadcastAside(ctx, aside{Answer: &a})
	for _, service := range q.Services { // so that the status agrees with the dry run
		d.RecheckVM(service)
	}
}
