package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Preview predicts the results of consecutive actions for a client. It refuses relocations and actions that
// do not address a service, because Daemon.Act applies further checks to those.
func (h *healthChecks) Preview(ctx context.Context, actions []wire.Action) ([]wire.Answer, error) {
	unsupported := func(a wire.Action) bool {
		return a.Verb.Info().Scope != cluster.ServiceScope || a.Verb == cluster.Relocate
	}
	if len(actions) > wire.MaxPreview || slices.ContainsFunc(actions, unsupported) {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: fmt.Sprintf("a preview takes at most %d service actions, and no relocation", wire.MaxPreview)}
	}
	return h.dryRuns(ctx, actions)
}

// dryRuns predicts the results of consecutive actions. The members first check the VMs that the actions may
// move, so that the simulation starts from fresh health reports. The simulation runs on a copy of the
// manager, outside the event loop, because a drain may take thousands of steps.
func (h *healthChecks) dryRuns(ctx context.Context, actions []wire.Action) ([]wire.Answer, error) {
	questions := map[cluster.NodeID]health.Question{}
	for _, a := range actions {
		h.query(ctx, func() { addQuestions(questions, h.core.Manager(), h.core.View().Members, a) })
	}
	p := preview{answers: h.askChecks(ctx, checkTime, questions)}
	p.fits = h.askGuestFit(ctx, p.answers)
	var requests []rgmanager.Request
	by := server.Caller(ctx)
	m, err := h.managerCopy(ctx, func() {
		for i, a := range actions {
			requests = append(requests, h.toRequest(fmt.Sprint("dry run ", i), by, a))
		}
	})
	answers := slices.Repeat([]wire.Answer{{Result: cluster.NoQuorum}}, len(actions))
	if m == nil {
		return answers, err
	}
	p.conf = m.Conf()
	for _, a := range actions {
		if a.Verb == cluster.Enable {
			m.Step(h.replacements(ctx, a.Service))
		}
	}
	try := m.TryInTurn(p.refuse)
	for i, request := range requests {
		p.warnings, p.requested = nil, request.Verb == cluster.Migrate || request.Verb == cluster.Rebalance
		if p.rival = ""; request.Verb == cluster.Enable {
			p.enabled, p.rival = request.Service, m.DiskRival(request.Service, h.diskRivals(ctx, p.conf, request.Service))
		}
		if why := h.declines(ctx, m, request); why != "" {
			answers[i] = wire.Answer{Result: cluster.Failure, Problem: why, DryRun: &cluster.DryRun{Steps: []string{}, Problem: why, NotReady: true}}
			if request.Verb == cluster.Relocate {
				answers[i].Result = cluster.RunsOnOriginal
			}
			continue
		}
		result, owner, t := try(request)
		t.Warnings = append(t.Warnings, p.warnings...)
		answers[i] = wire.Answer{Result: result, Owner: owner, Problem: t.Problem, DryRun: &t}
	}
	return answers, nil
}

// declines predicts why the use of a VM's disks or this node's record would refuse a request, or returns "".
func (h *healthChecks) declines(ctx context.Context, m *rgmanager.Manager, r rgmanager.Request) string {
	svc := m.Conf().Service(r.Service)
	now, _ := m.Ownership(r.Service)
	restarts := now.Started && (r.Verb == cluster.Restart || r.Verb == cluster.Relocate)
	if starts := restarts || now.Owner == 0 && r.Verb == cluster.Enable; !starts || svc == nil || svc.VM == nil {
		return ""
	}
	// A start would wait for a flush.
	if use := h.usedByMember(ctx, r.Service, restarts, ""); use != "" && !strings.HasSuffix(use, cluster.Flushing.By) {
		return use
	}
	return done(h.checkRecord(ctx, m.Conf(), svc, r.Verb == cluster.Restart && now.Owner == h.self)).Error
}

// addQuestions adds the checks that each member must run for an action. It adds none if the action starts
// and moves no VM.
func addQuestions(questions map[cluster.NodeID]health.Question, m *rgmanager.Manager, members cluster.NodeIDs, a wire.Action) {
	if m == nil {
		return
	}
	services := movedBy(m, a)
	if len(services) == 0 {
		return
	}
	for _, id := range members {
		q := questions[id]
		if q.MigrateTo == nil {
			q.MigrateTo = map[string][]string{}
		}
		var targets []string
		for _, other := range members {
			if named := a.Verb == cluster.Migrate && a.Target != 0; other != id && (!named || other == a.Target) {
				targets = append(targets, m.Conf().NodeName(other))
			}
		}
		earlier := q.Services
		for _, service := range services {
			if !slices.Contains(earlier, service) {
				q.Services = append(q.Services, service)
			}
			mayMigrate := a.Verb == cluster.Migrate || a.Verb.Info().Scope != cluster.ServiceScope
			if r, _ := m.Ownership(service); r.Owner == id && mayMigrate {
				q.MigrateTo[service] = targets
			}
		}
		questions[id] = q
	}
}

// movedBy returns the services that an action may start or migrate.
func movedBy(m *rgmanager.Manager, a wire.Action) (vms []string) {
	concerned := func(service string) bool {
		switch a.Verb {
		case cluster.Disable, cluster.Stop, cluster.Freeze, cluster.Lock, cluster.MaintenanceOn:
			return false
		case cluster.Drain:
			r, _ := m.Ownership(service)
			return r.Owner == a.Target || a.Target == 0
		}
		return a.Verb.Info().Scope != cluster.ServiceScope || service == a.Service
	}
	c := m.Conf()
	for _, svc := range c.Services {
		// A VM also moves if a service that it depends on moves, so follow its dependencies. The counter n
		// ends the loop if they form a cycle.
		s := &svc
		for n := len(c.Services); n > 0 && s != nil && s.Depend != "" && !concerned(s.FullName()); n-- {
			s = c.Service(s.Depend)
		}
		if (svc.VM != nil || svc.Children) && s != nil && concerned(s.FullName()) {
			vms = append(vms, svc.FullName())
		}
	}
	return vms
}

// preview holds the members' readiness reports and the warnings collected from them during one dry run.
type preview struct {
	conf     *conf.Config
	answers  map[cluster.NodeID]answer
	fits     map[cluster.NodeID]answer // the reports about the hardware of running guests
	warnings []string
	// requested is set if a busy VM fails the migration, instead of delaying it.
	requested bool
	// rival is why the VM `enabled` cannot start beside another one, or "".
	enabled, rival string
}

// refuse collects the warnings about an operation, and returns why the operation would fail, or "" if no
// reason is known.
func (p *preview) refuse(a rgmanager.Action) string {
	switch a := a.(type) {
	case rgmanager.Start:
		if p.report(a.Service, a.On, ""); a.Service == p.enabled {
			return p.rival
		}
	case rgmanager.Migrate:
		source := p.report(a.Service, a.On, p.conf.NodeName(a.To))
		target, fit := p.report(a.Service, a.To, ""), cmp.Or(p.fits[a.To].Ready, &readiness.Report{})
		for _, text := range readiness.GuestWarnings(a.Service, *fit) {
			p.warn(a.Service, a.To, text)
		}
		if busy := source.Problems[a.Service].Summary(readiness.Busy); busy != "" && p.requested {
			return busy
		} else if busy != "" {
			p.warn(a.Service, a.On, "the move would wait, because "+busy)
		}
		return readiness.MigrationProblem(a.Service, source, target)
	}
	return ""
}

// report returns a node's report about a VM, and collects its warnings. Of the failed SSH logins, it
// keeps only the one to peer, the migration target.
func (p *preview) report(service string, node cluster.NodeID, peer string) (r readiness.Report) {
	a, asked := p.answers[node]
	if !asked {
		return r
	}
	text := "readiness was not checked: " + a.Problem
	if a.Ready != nil {
		otherRoute := func(p readiness.Problem) bool { return p.Need.Kind == cluster.NeedLogin && p.Need.Name != peer }
		problems := slices.DeleteFunc(slices.Clone(a.Ready.Problems[service]), otherRoute)
		r = readiness.Report{HostUUID: a.Ready.HostUUID, Hooks: a.Ready.Hooks, Problems: map[string]readiness.Problems{service: problems}}
		text = problems.Summary(cluster.Caution, cluster.Unknown, cluster.Unchecked)
	}
	p.warn(service, node, text)
	return r
}

// warn collects a warning, unless its text is empty.
func (p *preview) warn(service string, node cluster.NodeID, text string) {
	if warning := fmt.Sprintf("%s on %s: %s", service, p.conf.NodeName(node), text); text != "" && !slices.Contains(p.warnings, warning) {
		p.warnings = append(p.warnings, warning)
	}
}

// Objections returns the reasons why the cluster would refuse text as its new cluster.conf.
func (d *Daemon) Objections(ctx context.Context, text []byte) ([]string, error) {
	text = conf.Portable(text)
	var now *conf.Config
	m, err := d.managerCopy(ctx, func() { now = d.conf() })
	if err != nil || m == nil {
		return nil, err
	}
	for _, a := range m.Step(rgmanager.Proposed{From: d.self, Text: string(text)}) {
		if r, ok := a.(rgmanager.Reply); ok && r.Result == cluster.Failure {
			return []string{r.Problem}, nil
		}
	}
	return d.findObjections(ctx, now, string(text))
}

// Candidates rates the nodes for a service, or for every service if service is empty.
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
