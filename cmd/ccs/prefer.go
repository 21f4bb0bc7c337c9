package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// prefer implements --prefer.
func (c *command) prefer(ctx context.Context, service string) error {
	if err := c.preferNode(ctx, service); err != nil {
		return fmt.Errorf("cannot set the preferred node: %w", err)
	}
	return nil
}

func (c *command) preferNode(ctx context.Context, service string) error {
	if len(c.q.operands) != 1 {
		return errors.New("write ccs --prefer SERVICE NODE")
	}
	l, err := c.openLive(ctx)
	if err != nil {
		return err
	}
	node, err := l.state.FindNode(c.q.operands[0])
	if err != nil {
		return err
	}
	service = l.state.FindService(service)
	edit := func(l *live) ([]byte, error) { return setup.Prefer(l.text, l.config, service, node.Name) }
	l, changed, err := c.update(ctx, l, edit, func(ctx context.Context, l *live, next []byte, warnings []string) ([]string, error) {
		return warnings, c.refuseWarnings(l.startedByUpdate(ctx, next))
	})
	if err != nil {
		return err
	}
	c.printIf(!changed, "No change.")
	c.describeMove(ctx, l, l.state.Service(service), node)
	return nil
}

// startedByUpdate describes the services that an administrator has stopped, and that an update starts. Without a
// forecast, it may start any of them.
func (l *live) startedByUpdate(ctx context.Context, next []byte) (warnings []string) {
	forecast, err := l.client.Forecast(ctx, next)
	for _, s := range l.state.Services {
		starts := err != nil || slices.ContainsFunc(forecast, func(i cluster.Impact) bool { return i.Service == s.Name && i.To != "" })
		if s.State == cluster.Stopped && s.Incident == nil && starts {
			warnings = append(warnings, s.Name+" is stopped but not disabled, so the update would start it")
		}
	}
	return warnings
}

// describeMove says when a service gets to its preferred node. As in RHCS, an update causes no failback.
func (c *command) describeMove(ctx context.Context, l *live, s cluster.Service, node cluster.Member) {
	operands := cluster.ShellWord(s.Name) + " -m " + cluster.ShellWord(node.Name)
	if move := s.PendingMove; move != nil && move.Cause == cluster.MoveForReturn && move.Target != node.ID {
		defer c.warn("%s still returns to %s, which it had to leave, unless you move it first", s.Name, l.config.NodeName(move.Target))
	}
	switch {
	case s.State == cluster.Disabled:
		c.println("%s is disabled. To start it on %s, run clusvcadm --start %s", s.Name, node.Name, operands)
	case s.Owner == 0:
		c.println("%s is not running. %s is the first choice when the cluster starts it.", s.Name, node.Name)
	case s.Owner == node.ID:
		c.println("%s already runs on %s.", s.Name, node.Name)
	default:
		c.describeFailback(ctx, l, s, node, operands)
	}
}

func (c *command) describeFailback(ctx context.Context, l *live, s cluster.Service, node cluster.Member, operands string) {
	configured := l.config.Service(s.Name)
	verb, moves := cluster.Relocate, "is stopped, and started on"
	if configured.Migratory() {
		verb, moves = cluster.Migrate, "migrates to"
	}
	if d, _ := l.config.Domain(configured.Domain); d.NoFailback && d.Lists(l.config.NodeName(s.Owner)) {
		c.println("%s does not move, because its failover domain has nofailback.", s.Name)
	} else {
		c.println("%s does not move now. It %s %s when that node next becomes available, as after a reboot.", s.Name, moves, node.Name)
		if delay := l.config.FailbackDelay; delay > 0 {
			c.println("After a failure of %s, it first waits for the failback_delay of %.0f s.", node.Name, delay.Seconds())
		}
	}
	if !node.Online {
		c.println("%s is offline.", node.Name)
		return
	}
	answer, err := l.client.DryRun(ctx, wire.Action{Verb: verb, Service: s.Name, Target: node.ID})
	if wouldFail := answer.Result != cluster.Success || answer.DryRun != nil && answer.DryRun.NotReady; err == nil && wouldFail {
		c.warn("%s cannot move to %s at present: %s", s.Name, node.Name, cmp.Or(answer.Problem, answer.Result.String()))
		return
	}
	c.println("To move it now, run clusvcadm --%s %s", verb, operands)
}
