package daemon

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/audit"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
)

// configChange is a cluster.conf together with the one that it would replace.
type configChange struct {
	active, next *conf.Config
	members      cluster.NodeIDs
}

func (a *auditor) changeTo(ctx context.Context, text []byte) (c configChange, err error) {
	doc, err := conf.Parse("cluster.conf", text)
	if err != nil {
		return c, &wire.Refusal{Code: wire.Invalid, Message: err.Error()}
	}
	c.next, _ = doc.Config() // Daemon.Check reports the faults
	if !a.query(ctx, func() { c.active, c.members = a.conf(), a.core.View().Members }) {
		return c, errStopping
	}
	c.members = slices.DeleteFunc(slices.Clone(c.members), func(id cluster.NodeID) bool { return c.next.NodeByID(id) == nil })
	return c, nil
}

func (c configChange) newNodes() (names []string) {
	for _, n := range c.next.Nodes {
		if c.active.NodeByName(n.Name) == nil {
			names = append(names, n.Name)
		}
	}
	return names
}

// configTest collects the members' answers about a configChange.
type configTest struct {
	configChange
	wire.TryAnswer
	results wiring.Results
}

// take adds the answer of a member, and reports whether it has found no problem.
func (t *configTest) take(id cluster.NodeID, a answer) bool {
	if a.Problem != "" {
		a.Audit.Problems = []string{t.next.NodeName(id) + " could not test the change: " + a.Problem}
	}
	for _, text := range a.Audit.Problems {
		t.Problems = append(t.Problems, t.next.Secrets.Redact(t.active.Secrets.Redact(text)))
	}
	known := t.results[id]
	known.Host, known.BMCs = cmp.Or(a.Audit.Found.Host, known.Host), a.Audit.Found.BMCs
	t.results[id] = known
	return len(a.Audit.Problems) == 0
}

// TryConfig implements wire.Auditor.
func (a *auditor) TryConfig(ctx context.Context, text []byte) (wire.TryAnswer, error) {
	c, err := a.changeTo(ctx, text)
	if err != nil || a.host == nil {
		return wire.TryAnswer{}, err
	}
	victims := slices.DeleteFunc(slices.Clone(c.next.Nodes), func(n conf.Node) bool { return len(wiring.ChangedMethods(c.active, c.next, n)) == 0 })
	rerouted := slices.ContainsFunc(c.members, func(id cluster.NodeID) bool { return len(audit.NewRoutes(c.active, c.next, id)) > 0 })
	if !rerouted && len(victims)+len(c.newNodes()) == 0 {
		return wire.TryAnswer{}, nil
	}
	t, testers := &configTest{configChange: c, results: a.auditResults(ctx)}, c.members
	if t.results == nil {
		t.results, testers = wiring.Results{}, cluster.NodeIDs{a.self}
		t.Unproven = append(t.Unproven, "only this node has tested the change, because a member runs an older release")
	}
	for i, reply := range a.askAuditors(ctx, testers, auditQuestion{Config: text}) {
		t.take(testers[i], reply)
	}
	for _, n := range c.next.Nodes {
		if rerouted && !c.members.Has(n.ID) {
			t.Unproven = append(t.Unproven, "the migration paths of "+n.Name+" are not tested, because it is not a member")
		}
	}
	for _, n := range victims { // one query at a time, because many devices accept only one session
		fails := func(id cluster.NodeID) bool {
			return !t.take(id, a.askAuditor(ctx, id, auditQuestion{Config: text, Victim: n.ID}))
		}
		if !slices.ContainsFunc(samplers(testers, n.ID), fails) {
			t.judgeWiring(n)
		}
	}
	return t.TryAnswer, context.Cause(ctx)
}

func (t *configTest) judgeWiring(n conf.Node) {
	before := wiring.PowerMethods(t.active, *cmp.Or(t.active.NodeByName(n.Name), &conf.Node{}))
	changed := wiring.ChangedMethods(t.active, t.next, n)
	for _, m := range wiring.PowerMethods(t.next, n) {
		rewired := !slices.ContainsFunc(before, func(old wiring.Method) bool { return old.Wiring == m.Wiring })
		switch proven, defect := t.results.Judge(t.next, n, m); {
		case defect != "" && slices.Contains(changed, m.Index):
			t.Problems = append(t.Problems, defect)
		case !proven && rewired:
			t.Unproven = append(t.Unproven, fmt.Sprintf("it is unproven that fence method %s switches %s; see fence_check --prove", m.Name, n.Name))
		}
	}
}

// tryHere is one member's part of TryConfig.
func (a *auditor) tryHere(ctx context.Context, q auditQuestion) (found auditAnswer, err error) {
	ctx, cancel := a.untilNextView(ctx)
	defer cancel()
	c, err := a.changeTo(ctx, q.Config)
	if err != nil {
		return found, err
	}
	if n := c.next.NodeByID(q.Victim); n != nil {
		return a.tryDevices(ctx, c, *n), context.Cause(ctx)
	}
	self := c.next.NodeName(a.self)
	routes := slices.DeleteFunc(audit.NewRoutes(c.active, c.next, a.self), func(r audit.Route) bool {
		known := c.active.NodeByName(r.To)
		return known != nil && !c.members.Has(known.ID)
	})
	found.Found.Host = a.host.HostIdentity(ctx)
	found.Problems = append(slices.Sorted(maps.Values(tryRoutes(ctx, c.next, routes, a.host.TryRoute))), a.host.MixedNetworks(ctx, self, c.newNodes())...)
	a.query(ctx, func() {
		if m := a.core.Manager(); m != nil && m.LacksWatchdog(c.next, a.self) && !m.LacksWatchdog(c.active, a.self) {
			found.Problems = append(found.Problems, cluster.NoWatchdog(self))
		}
	})
	return found, context.Cause(ctx)
}

// tryDevices queries the changed fence methods of a node.
func (a *auditor) tryDevices(ctx context.Context, c configChange, n conf.Node) (found auditAnswer) {
	changed, logins := wiring.ChangedMethods(c.active, c.next, n), map[string]error{}
	found.Found.BMCs = map[string]cluster.Identity{}
	for _, m := range wiring.PowerMethods(c.next, n) {
		if m.BMC != nil && slices.Contains(changed, m.Index) {
			found.Found.BMCs[m.Wiring], logins[m.BMC.Name] = a.host.BMCIdentity(ctx, *m.BMC)
		}
	}
	for _, method := range changed {
		for _, r := range (fenceRun{a.devices.runner, c.next, n, a.self}).ask(ctx, method) {
			fault := deviceFault(c.next, r, c.members.Has(n.ID))
			if fault != "" && logins[r.Name] != nil { // the agent reports every cause with the same words
				fault = r.Name + ": " + logins[r.Name].Error()
			}
			if fault != "" {
				found.Problems = append(found.Problems, fmt.Sprintf("%s could not fence %s with %s", r.From, n.Name, fault))
				break
			}
		}
	}
	return found
}
