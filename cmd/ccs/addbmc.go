package main

import (
	"context"
	"fmt"

	"fangnetz/internal/admin/setup"
)

// addBMCs implements --addbmc. No service stops.
func (c *command) addBMCs(ctx context.Context, first string) error {
	nodes, err := c.newNodes(append([]string{first}, c.q.operands...))
	if err == nil {
		err = c.connectBMCs(ctx, nodes)
	}
	if err != nil {
		return fmt.Errorf("cannot add the BMC: %w", err)
	}
	return nil
}

func (c *command) connectBMCs(ctx context.Context, nodes []*setup.Node) error {
	l, err := c.openLive(ctx)
	if err != nil {
		return err
	}
	var names []string
	for _, n := range nodes {
		m, err := l.state.FindNode(n.Name)
		if err != nil {
			return err
		}
		n.Name, names = m.Name, append(names, m.Name)
	}
	edit := func(l *live) ([]byte, error) { return setup.WithBMCs(l.text, l.config, values(nodes)) }
	next, err := edit(l)
	if err != nil || next == nil {
		c.printIf(err == nil, "No change.")
		return err
	}
	members, offline := l.membership()
	p := c.beginPreflight(ctx, append(members, names...))
	for _, name := range offline {
		p.warnings = append(p.warnings, name+" is offline, so its fence agents are not checked")
	}
	p.expect(next)
	p.checkBMCs(ctx, nodes)
	p.examine(ctx, false)
	if err := c.conclude(p); err != nil {
		return err
	}
	l, changed, err := c.update(ctx, l, edit, nil)
	if err != nil {
		return err
	}
	c.printIf(!changed, "No change.")
	c.stateTrade(l.text)
	if !c.q.has("dry-run") {
		auditNewNodes(ctx, l.shellHost)
	}
	return nil
}
