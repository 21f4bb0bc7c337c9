package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
	"fangnetz/internal/sys/wait"
)

// ProveFencing implements wire.Auditor. The test continues if the client disconnects, so that no node stays off.
func (a *auditor) ProveFencing(ctx context.Context, q wire.ProofRequest) (wire.ProofAnswer, error) {
	_, victim, err := a.node(ctx, q.Node)
	if err != nil {
		return wire.ProofAnswer{}, err
	}
	before, err := a.idleMembers(ctx)
	if err != nil {
		return wire.ProofAnswer{Problem: err.Error()}, nil
	}
	tester := a.self
	if victim.ID == a.self {
		tester = samplers(slices.Sorted(maps.Keys(before)), victim.ID)[0]
	}
	reply := a.askAuditor(context.WithoutCancel(ctx), tester, auditQuestion{Prove: &q, By: server.Caller(ctx)})
	return wire.ProofAnswer{Problem: reply.Problem, Detail: reply.Audit.Detail}, nil
}

// idleMembers returns the incarnation of each node, or why no real test may run now.
func (a *auditor) idleMembers(ctx context.Context) (incarnations map[cluster.NodeID]uint64, err error) {
	obstacle := errStopping.Error()
	incarnations = map[cluster.NodeID]uint64{}
	a.query(ctx, func() {
		if m := a.core.Manager(); m != nil {
			obstacle = m.FenceTestObstacle(a.self)
			for _, n := range m.Conf().Nodes {
				incarnations[n.ID] = m.Incarnation(n.ID)
			}
		}
	})
	if obstacle != "" {
		return nil, errors.New("nothing was fenced: " + obstacle)
	}
	return incarnations, nil
}

// prove makes a real test from this node. The method may switch any node, so none may run a guest.
func (a *auditor) prove(ctx context.Context, q wire.ProofRequest, by string) (detail string, err error) {
	c, victim, err := a.node(ctx, q.Node)
	if err != nil {
		return "", err
	}
	methods := wiring.TestedMethods(c, victim)
	at := slices.IndexFunc(methods, func(m wiring.Method) bool { return m.Index == q.Method-1 })
	if at < 0 {
		return "", fmt.Errorf("%s has no method %d that switches its power or waits for its watchdog", victim.Name, q.Method)
	}
	if !a.proving.CompareAndSwap(false, true) {
		return "", errors.New("nothing was fenced: another test is in progress")
	}
	defer a.proving.Store(false)
	// Of two nodes that begin at once, at least one sees the other's claim when its own has arrived.
	var tests map[string]cluster.FenceTest
	a.amendAudit(ctx, func(own *cluster.Audit) { own.Testing, tests = true, own.Tests })
	defer func() {
		after := context.WithoutCancel(ctx)
		if err := a.proofs.save(after, tests, ""); err != nil {
			a.log.Error("cannot store the result of fence_check --prove", "err", err)
		}
		a.amendAudit(after, func(own *cluster.Audit) { own.Testing, own.Tests = false, tests })
		a.awaitAudit(after) // the next round sends it again
	}()
	m, results := methods[at], a.auditResults(ctx)
	pending := results.TestKey(victim, m)
	if m.Watchdog { // it cannot hit the tester
		pending = ""
	}
	if err := cmp.Or(a.awaitAudit(ctx), a.proofs.save(ctx, tests, pending), a.requireNoGuests(ctx, c, victim, m)); err != nil {
		return "", fmt.Errorf("nothing was fenced: %w", err)
	}
	var problem string
	if m.Watchdog {
		detail, problem, err = a.expireAsTest(ctx, c, victim, by)
	} else {
		problem, err = a.fenceAsTest(ctx, c, victim, m.Index, by)
	}
	if errors.As(err, new(agentFailure)) {
		tests = withTest(tests, results.FailureKey(victim, m), cluster.FenceTest{At: time.Now().Unix(), Problem: err.Error()})
	}
	if err != nil {
		return "", err
	}
	tests = withTest(tests, results.TestKey(victim, m), cluster.FenceTest{At: time.Now().Unix(), Problem: problem})
	if problem != "" {
		return "", errors.New(problem)
	}
	return detail, nil
}

// requireNoGuests fails unless every node confirms that it runs no guest. It also refuses a BMC that is known to
// belong to another machine, whose guests cannot be asked for.
func (a *auditor) requireNoGuests(ctx context.Context, c *conf.Config, victim conf.Node, m wiring.Method) error {
	results := a.auditResults(ctx)
	if o := results.Ownership(c, victim, m); o.Foreign {
		return errors.New("the BMC " + o.Problem())
	}
	members := slices.Sorted(maps.Keys(results))
	for i, reply := range a.askAuditors(ctx, members, auditQuestion{Guests: true}) {
		if reply.Problem != "" {
			return errors.New(c.NodeName(members[i]) + ": " + reply.Problem)
		}
	}
	return nil
}

// agentFailure is the error of a real test whose agent has run to its end.
type agentFailure string

func (e agentFailure) Error() string { return string(e) }

// fenceAsTest runs one method, and returns what is wrong with its wiring. After an error, that is unknown.
func (a *auditor) fenceAsTest(ctx context.Context, c *conf.Config, victim conf.Node, method int, by string) (problem string, err error) {
	before, err := a.idleMembers(ctx)
	if err != nil {
		return "", err
	}
	a.log.Warn("fencing a node as a test", "node", victim.Name, "by", by)
	idle, cancel := context.WithCancelCause(ctx)
	go a.cancelAtStart(idle, cancel)
	_, err = a.devices.runner.Method(idle, c, victim.ID, method, 0)
	aborted := context.Cause(idle)
	if cancel(nil); err != nil {
		return "", cmp.Or[error](aborted, agentFailure(c.Secrets.Redact(cluster.FenceCause(err.Error()))))
	}
	// If the cluster refuses the report, it fences the node once more.
	_ = a.devices.reportFenced(ctx, victim, by, rgmanager.ManualFence{Method: method, Incarnation: before[victim.ID], WasMember: true})
	if survived, _ := a.devices.survives(ctx, c, victim.ID, before[victim.ID]); survived {
		problem = "the device reported success, but the node kept running, so it may have switched another machine"
	}
	if !a.query(ctx, func() {
		for _, n := range c.Nodes {
			m := a.core.Manager()
			stayed := m != nil && a.core.View().Online.Has(n.ID) && m.Incarnation(n.ID) == before[n.ID]
			if n.ID != victim.ID && !stayed {
				problem = n.Name + " went down"
			}
		}
	}) {
		return "", errStopping
	}
	return problem, context.Cause(ctx)
}

// cancelAtStart ends a test when an administrator enables a service, for example during the agent's delay.
func (a *auditor) cancelAtStart(ctx context.Context, cancel context.CancelCauseFunc) {
	for wait.Sleep(ctx, 50*time.Millisecond) == nil {
		a.query(ctx, func() {
			if m := a.core.Manager(); m != nil && m.EnabledService() != "" {
				cancel(errors.New("the test was aborted, because " + m.EnabledService() + " was enabled"))
			}
		})
	}
}
