package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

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
	l, changed, err := c.update(ctx, l, func(l *live) ([]byte, error) { return setup.Prefer(l.text, l.config, service, node.Name) }, nil)
	if err != nil {
		return err
	}
	c.printIf(!changed, "No change.")
	c.describeMove(ctx, l, l.state.Service(service), node)
	return nil
}

// describeMove says when a service gets to its preferred node. As in RHCS, an update causes no failback.
func (c *command) describeMove(ctx context.Context, l *live, s cluster.Service, node cluster.Member) {
	if s.Owner == 0 {
		c.println("%s is not running. %s is the first choice for its next start.", s.Name, node.Name)
		return
	}
	if s.Owner == node.ID {
		c.println("%s already runs on %s.", s.Name, node.Name)
		return
	}
	configured := l.config.Service(s.Name)
	verb, moves := cluster.Relocate, "is stopped, and started on"
	if configured.VM != nil && !configured.Children {
		verb, moves = cluster.Migrate, "migrates to"
	}
	if d, _ := l.config.Domain(configured.Domain); d.NoFailback && d.Lists(l.config.NodeName(s.Owner)) {
		c.println("%s does not move, because its failover domain has nofailback.", s.Name)
	} else {
		c.println("%s does not move now. It %s %s when that node next becomes available, as after a reboot.", s.Name, moves, node.Name)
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
	c.println("To move it now, run clusvcadm --%s %s -m %s", verb, cluster.ShellWord(s.Name), cluster.ShellWord(node.Name))
}
