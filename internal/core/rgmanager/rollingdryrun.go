package rgmanager

import (
	"strings"

	"fangnetz/internal/model/cluster"
)

// TryReboot performs a dry run of a rolling reboot on a copy of the manager. It assumes that all hooks succeed
// and that each node returns as it was. `facts` holds the answers of the members, and `predictFailure` is as in
// Manager.Try.
func (m *Manager) TryReboot(r RebootRequest, facts map[cluster.NodeID]cluster.RebootFacts, predictFailure func(Action) string) (cluster.Result, cluster.DryRun) {
	c, err := m.clone()
	if err != nil {
		return cluster.Failure, cluster.DryRun{Steps: []string{}, Problem: err.Error()}
	}
	t := &dryRun{m: c, predictFailure: m.withSuspended(predictFailure), facts: facts, request: Request{ID: r.ID}, DryRun: cluster.DryRun{Steps: []string{}}}
	t.underWay()
	c.RollingStep.Incarnation = 0 // the task in progress is part of the dry run
	t.step(r)
	reply := t.reply
	if t.reply = nil; reply.Result != cluster.Success || r.Cancel {
		t.Problem = reply.Problem
		return reply.Result, t.DryRun
	}
	t.Warnings = append(t.Warnings, strings.Split(reply.Problem, "\n")[1:]...)
	t.run()
	for _, turn := range c.Rolling.Turns {
		if !turn.Warning.IsZero() {
			t.Warnings = append(t.Warnings, turn.Warning.Summary())
		}
	}
	switch turn := c.Rolling.current(); {
	case c.Rolling.stopped():
		t.Problem = "the rolling reboot would stop at " + c.nodeName(turn.Node) + ": " + c.Rolling.Failure.Summary()
		return cluster.Failure, t.DryRun
	case turn != nil:
		t.Problem = "the rest cannot be predicted yet. " + c.rebootStatus().Notice()
		return cluster.TryAgain, t.DryRun
	}
	return cluster.Success, t.DryRun
}

// endRebootTask lists and completes a node's task.
func (t *dryRun) endRebootTask(a RebootTask) {
	name, facts, done := t.m.nodeName(a.On), t.facts[a.On], RebootTaskDone{Op: a.Op}
	switch a.Step {
	case cluster.RebootChecking:
		if done = t.m.CheckReboot(a, facts, t.predictFailure); done.Needless {
			t.Steps = append(t.Steps, "skip "+name+", which needs no reboot")
		} else if done.Error == "" {
			t.Steps = append(t.Steps, "drain "+name)
			t.Warnings = append(t.Warnings, t.m.rebootRisks(a.On)...)
		}
		for _, text := range facts.Warnings {
			t.Warnings = append(t.Warnings, "on "+name+", "+text)
		}
	case cluster.RebootUpgrading:
		if len(facts.Hooks) > 0 {
			t.Steps = append(t.Steps, "run the hooks on "+name+": "+strings.Join(facts.Hooks, ", "))
		}
	case cluster.RebootRebooting:
		for _, o := range t.m.unmanagedGuests(a.On) {
			t.Warnings = append(t.Warnings, o.why.String())
		}
		t.Steps = append(t.Steps, "reboot "+name+", and wait until it is fit")
		t.m.node(a.On).BootID += " rebooted"
	}
	t.step(done)
}

// withSuspended extends `predictFailure` by the VMs that are suspended now. Such a VM can migrate only once.
func (m *Manager) withSuspended(predictFailure func(Action) string) func(Action) string {
	return func(a Action) string {
		if g, ok := a.(Migrate); ok {
			if s := m.Services[g.Service]; s != nil && s.suspended() && s.Owner != g.On {
				return "the VM is suspended, and can migrate only once; run 'virsh resume " + s.conf.Name + "' first"
			}
		}
		if predictFailure == nil {
			return ""
		}
		return predictFailure(a)
	}
}
