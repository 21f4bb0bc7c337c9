package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/health"
	"fangnetz/internal/readiness"
	"fangnetz/internal/rgmanager"
	"fangnetz/internal/socket"
	"fangnetz/internal/wire"
)

// dryRun says what an action would lead to. The members first check the VMs that it may move, so
// that the simulation starts from fresh health reports. A drain may take thousands of steps.
func (h *healthChecks) dryRun(ctx context.Context, a wire.Action) (wire.Answer, error) {
	var questions map[cluster.NodeID]health.Question
	h.query(ctx, func() { questions = dryRunQuestions(h.replica.Manager(), h.replica.View().Members, a) })
	p := preview{answers: h.askChecks(ctx, checkTime, questions)}
	var request rgmanager.Request
	by := socket.Caller(ctx)
	m, err := h.managerCopy(ctx, func() { request = h.toRequest("dry run", by, a) })
	switch {
	case err != nil:
		return wire.Answer{}, err
	case m == nil:
		return wire.Answer{Result: cluster.NoQuorum}, nil
	}
	p.conf = m.Conf()
	result, owner, t := m.Try(request, p.refuse)
	t.Warnings = append(t.Warnings, p.warnings...)
	return wire.Answer{Result: result, Owner: owner, Problem: t.Problem, DryRun: &t}, nil
}

// dryRunQuestions returns what each member has to check for an action; nil if it starts and moves no VM.
func dryRunQuestions(m *rgmanager.Manager, members cluster.NodeIDs, a wire.Action) map[cluster.NodeID]health.Question {
	if m == nil {
		return nil
	}
	services := movedBy(m, a)
	if len(services) == 0 {
		return nil
	}
	questions := map[cluster.NodeID]health.Question{}
	for _, id := range members {
		q := health.Question{Services: services, MigrateTo: map[string][]string{}}
		questions[id] = q
		var targets []string
		for _, other := range members {
			if named := a.Verb == cluster.Migrate && a.Target != 0; other != id && (!named || other == a.Target) {
				targets = append(targets, m.Conf().NodeName(other))
			}
		}
		for _, service := range services {
			mayMigrate := a.Verb == cluster.Migrate || a.Verb.Info().Scope != cluster.ServiceScope
			if r, _ := m.Record(service); r.Owner == id && mayMigrate {
				q.MigrateTo[service] = targets
			}
		}
	}
	return questions
}

// movedBy returns the VMs that an action may start or migrate.
func movedBy(m *rgmanager.Manager, a wire.Action) (vms []string) {
	concerned := func(service string) bool {
		switch a.Verb {
		case cluster.Disable, cluster.Stop, cluster.Freeze, cluster.Lock, cluster.MaintenanceOn:
			return false
		case cluster.Drain:
			r, _ := m.Record(service)
			return r.Owner == a.Target || a.Target == 0
		}
		return a.Verb.Info().Scope != cluster.ServiceScope || service == a.Service
	}
	c := m.Conf()
	for _, svc := range c.Services {
		s := &svc // a VM follows the services that it depends on; the count ends a cycle
		for n := len(c.Services); n > 0 && s != nil && s.Depend != "" && !concerned(s.FullName()); n-- {
			s = c.Service(s.Depend)
		}
		if svc.VM != nil && s != nil && concerned(s.FullName()) {
			vms = append(vms, svc.FullName())
		}
	}
	return vms
}

// preview holds what the members' checks add to the replicated state for one dry run.
type preview struct {
	conf     *conf.Config
	answers  map[cluster.NodeID]answer
	warnings []string
}

// refuse notes the warnings about an operation, and returns why it would fail, or the empty string.
func (p *preview) refuse(a rgmanager.Action) string {
	switch a := a.(type) {
	case rgmanager.Start:
		p.report(a.Service, a.On, "")
	case rgmanager.Migrate:
		source := p.report(a.Service, a.On, p.conf.NodeName(a.To))
		target := readiness.Report{HostUUID: p.report(a.Service, a.To, "").HostUUID} // its problems are replicated
		return readiness.MigrationProblem(a.Service, source, target)
	}
	return ""
}

// report returns a node's report about a VM, and notes its warnings. It leaves out logins to
// other nodes than the peer.
func (p *preview) report(service string, node cluster.NodeID, peer string) (r readiness.Report) {
	a, asked := p.answers[node]
	if !asked || !strings.HasPrefix(service, "vm:") {
		return r
	}
	text := "readiness was not checked: " + a.Problem
	if a.Ready != nil {
		otherRoute := func(p readiness.Problem) bool { return p.Need.Kind == cluster.NeedLogin && p.Need.Name != peer }
		problems := slices.DeleteFunc(slices.Clone(a.Ready.Problems[service]), otherRoute)
		r = readiness.Report{HostUUID: a.Ready.HostUUID, Problems: map[string]readiness.Problems{service: problems}}
		text = problems.Summary(cluster.Caution, cluster.Unknown, cluster.Unchecked)
	}
	if warning := fmt.Sprintf("%s on %s: %s", service, p.conf.NodeName(node), text); text != "" && !slices.Contains(p.warnings, warning) {
		p.warnings = append(p.warnings, warning)
	}
	return r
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
	return d.findObjections(ctx, now, string(text))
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
