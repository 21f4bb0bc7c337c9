package daemon

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/health"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Rebooter does this host's part of a rolling reboot (package reboot).
type Rebooter interface {
	Facts(ctx context.Context) cluster.RebootFacts
	// RunHooks runs the upgrade hooks once for each value of run, and otherwise waits for their result. They
	// continue when ctx is canceled or cmand exits.
	RunHooks(ctx context.Context, run int64, timeout time.Duration) error
	// Reboot asks the init system to reboot the host. It refuses while a guest runs, unless stopVMs is set.
	Reboot(ctx context.Context, stopVMs bool) error
	// AwaitSync waits until this host's replicas are in sync. When ctx ends, it names one that is not.
	AwaitSync(ctx context.Context) error
}

// factsTime limits Rebooter.Facts.
const factsTime = 10 * time.Second

// Reboot implements wire.Rebooter.
func (d *Daemon) Reboot(ctx context.Context, r wire.RebootRequest) (wire.Answer, error) {
	d.awaitJoiners(ctx)
	user := server.Caller(ctx)
	event := func(id string) rgmanager.RebootRequest {
		return rgmanager.RebootRequest{ID: id, From: d.self, By: d.userAtNode(user), Nodes: r.Nodes, All: r.All, Cancel: r.Cancel, Options: r.RebootOptions}
	}
	switch why := d.partialUpgrade(ctx, r); {
	case why != "" && r.DryRun:
		return wire.Answer{Result: cluster.Failure, Problem: why, DryRun: &cluster.DryRun{Steps: []string{}, Problem: why}}, nil
	case why != "":
		return wire.Answer{Result: cluster.Failure, Problem: why}, nil
	case r.DryRun:
		return d.previewReboot(ctx, event)
	}
	reply, err := d.request(ctx, func(id string) rgmanager.Event { return event(id) })
	return wire.Answer{Result: reply.Result, Problem: reply.Problem}, err
}

// partialUpgrade returns a refusal if only some nodes of a request have upgrade hooks. It ignores their names, which
// differ between distributions. A node with a Problem stops the plan by itself.
func (d *Daemon) partialUpgrade(ctx context.Context, r wire.RebootRequest) string {
	var ids cluster.NodeIDs
	var c *conf.Config
	d.query(ctx, func() { ids, c = slices.Clone(d.core.View().Members), d.conf() })
	ids = slices.DeleteFunc(ids, func(id cluster.NodeID) bool { return !r.All && !slices.Contains(r.Nodes, id) })
	var with, without []string
	for i, f := range wait.Map(ids, len(ids), func(id cluster.NodeID) cluster.RebootFacts { return d.askRebootFacts(ctx, id) }) {
		if len(f.Hooks) > 0 {
			with = append(with, c.NodeName(ids[i]))
		} else if f.Problem == "" {
			without = append(without, c.NodeName(ids[i]))
		}
	}
	if len(with) == 0 || len(without) == 0 {
		return ""
	}
	return "only " + strings.Join(with, ", ") + " would be upgraded; copy the hooks in /etc/cluster/upgrade.d to " + strings.Join(without, ", ") +
		", or name the two groups in separate requests"
}

// previewReboot is the dry run of a request. `event` runs on the loop.
func (d *Daemon) previewReboot(ctx context.Context, event func(id string) rgmanager.RebootRequest) (wire.Answer, error) {
	var members cluster.NodeIDs
	var request rgmanager.RebootRequest
	d.query(ctx, func() {
		request, members = event("dry run"), d.core.View().Members
	})
	later := d.testLaterRoutes(ctx)
	facts := map[cluster.NodeID]cluster.RebootFacts{}
	for i, f := range wait.Map(members, len(members), func(id cluster.NodeID) cluster.RebootFacts { return d.askRebootFacts(ctx, id) }) {
		facts[members[i]] = f
	}
	m, p, err := d.checkedCopy(ctx, 0)
	if m == nil {
		return wire.Answer{Result: cluster.NoQuorum}, err
	}
	result, t := m.TryReboot(request, facts, func(a rgmanager.Action) string { return cmp.Or(p.refuse(a), later(a)) })
	t.Warnings = append(t.Warnings, p.warnings...)
	return wire.Answer{Result: result, Problem: t.Problem, DryRun: &t}, nil
}

// checkedCopy has the members check the VMs of a node, or of all nodes if id is 0. It returns their answers, and
// a copy of the manager that has their health reports. The copy is nil if there is no manager.
func (d *Daemon) checkedCopy(ctx context.Context, id cluster.NodeID) (*rgmanager.Manager, *preview, error) {
	questions := map[cluster.NodeID]health.Question{}
	d.query(ctx, func() {
		addQuestions(questions, d.core.Manager(), d.core.View().Members, wire.Action{Verb: cluster.Drain, Target: id})
	})
	p := &preview{answers: d.askChecks(ctx, checkTime, questions)}
	m, err := d.managerCopy(ctx, func() { p.conf = d.conf() })
	return m, p, err
}

func (d *Daemon) rebootFacts(ctx context.Context) cluster.RebootFacts {
	ctx, cancel := context.WithTimeout(ctx, factsTime)
	defer cancel()
	facts, err := wait.Call(ctx, func(ctx context.Context) (cluster.RebootFacts, error) { return d.o.Rebooter.Facts(ctx), nil })
	if err != nil {
		return cluster.RebootFacts{Problem: "cannot examine the host: " + err.Error()}
	}
	return facts
}

func (d *Daemon) answerRebootFacts(ctx context.Context, q question) {
	d.broadcastUnreplicated(ctx, unreplicated{Answer: &answer{ID: q.ID, Reboot: new(d.rebootFacts(ctx))}})
}

func (d *Daemon) askRebootFacts(ctx context.Context, id cluster.NodeID) cluster.RebootFacts {
	a := d.askMember(ctx, id, factsTime, func(q *question) unreplicated { return unreplicated{Reboot: q} })
	return *cmp.Or(a.Reboot, &cluster.RebootFacts{Problem: a.Problem})
}

// warnOfLastCopies adds the part of the check that only the drained node can make to the answer to a drain.
func (d *Daemon) warnOfLastCopies(ctx context.Context, a wire.Action, answer wire.Answer) wire.Answer {
	if drained := answer.Result == cluster.Success || answer.Result == cluster.Failure; a.Verb != cluster.Drain || !drained {
		return answer
	}
	answers := false
	d.query(ctx, func() { answers = d.core.Manager() != nil && d.core.View().Members.Has(a.Target) })
	if !answers {
		return answer
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // a warning is not worth a longer delay
	defer cancel()
	lines := slices.Concat([]string{answer.Problem}, d.askRebootFacts(ctx, a.Target).LastCopies)
	answer.Problem = strings.TrimPrefix(strings.Join(lines, "\n"), "\n")
	return answer
}

// performRebootTask does this node's part of a step. It returns nil if cmand is exiting, because the next cmand
// gets the task again.
func (d *Daemon) performRebootTask(ctx context.Context, a rgmanager.RebootTask) rgmanager.Event {
	end := rgmanager.RebootTaskDone{Op: a.Op}
	var err error
	switch {
	case a.Step == cluster.RebootChecking:
		end, err = d.checkReboot(ctx, a)
	case a.Step == cluster.RebootUpgrading:
		err = d.o.Rebooter.RunHooks(ctx, a.Run, a.Options.HookTime())
	case a.Step == cluster.RebootRebooting:
		err = d.o.Rebooter.Reboot(ctx, a.Options.StopVMs)
	case a.Step == cluster.RebootVerifying:
		err = d.awaitSync(ctx, a.Options.BootTime())
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return rgmanager.RebootTaskDone{Op: a.Op, Error: err.Error()}
	}
	return end
}

func (d *Daemon) checkReboot(ctx context.Context, a rgmanager.RebootTask) (rgmanager.RebootTaskDone, error) {
	facts := d.rebootFacts(ctx)
	if a.Needless(facts) {
		return rgmanager.RebootTaskDone{Op: a.Op, Needless: true}, nil
	}
	m, p, err := d.checkedCopy(ctx, d.self)
	if m == nil {
		return rgmanager.RebootTaskDone{}, cmp.Or[error](err, errStopping)
	}
	return m.CheckReboot(a, facts, p.refuse), nil
}
