package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// joinNode adds a host to the running cluster and starts it. It skips what an interrupted attempt has done.
func (c *command) joinNode(ctx context.Context, operand string) error {
	if len(c.q.operands) > 0 {
		return errors.New("--joinnode adds one node at a time, and takes no further operand")
	}
	nodes, err := c.newNodes([]string{operand})
	if err == nil {
		err = c.join(ctx, nodes[0])
	}
	if err != nil {
		return fmt.Errorf("cannot add the node: %w", err)
	}
	c.printFinalWarnings()
	return nil
}

func (c *command) join(ctx context.Context, n *setup.Node) error {
	l, err := c.openLive(ctx)
	if errors.Is(err, errDown) {
		if text, config := c.stoppedSingleNode(ctx); config != nil {
			return c.joinSecond(ctx, text, config, nil, n)
		}
	}
	if err != nil {
		return err
	}
	if len(l.config.Nodes) == 1 {
		return c.joinSecond(ctx, l.text, l.config, l.state.Services, n)
	}
	if m, err := l.state.FindNode(n.Name); err == nil {
		if n.Name = m.Name; m.Online {
			revoked := !c.q.has("dry-run") && c.revokeLogin(ctx, namesOf(l.config), m.Name) // a node may have been down before
			c.printIf(!revoked, "No change: "+m.Name+" is already a member.")
			return nil
		}
	}
	if c.q.has("witness") {
		return errors.New("--witness applies only when a single node gets its second one")
	}
	p, err := c.checkNewNode(ctx, l, n)
	if err != nil {
		return err
	}
	// A node that is in cluster.conf but does not run lowers the cluster's tolerance of failures, so a signal does not
	// end the remaining steps.
	_, release := holdSignals(ctx)
	defer release()
	ctx = context.WithoutCancel(ctx)
	old := l.config
	if !c.q.has("dry-run") && (!old.TwoNode || old.NodeByName(n.Name) == nil) {
		names := []string{n.Name}
		if old.TwoNode { // its nodes get the watchdog method too
			names = p.reached()
		}
		if err := c.armWatchdogs(ctx, p, names); err != nil {
			return err
		}
	}
	l, changed, err := c.update(ctx, l, func(l *live) ([]byte, error) { return withNode(l, n) }, nil)
	c.printIf(err == nil && changed && old.TwoNode, "Three nodes need neither two_node nor a fence delay, so the update removes them.")
	c.printIf(err == nil && changed && old.WitnessVotes(), "The witness stays, and loses its vote.")
	c.printIf(err == nil && !changed, n.Name+" is already in cluster.conf, and keeps its fence devices.")
	if err == nil && len(p.watchdogOnly) > 0 {
		c.stateTrade(l.text)
	}
	if err != nil || c.q.has("dry-run") {
		return err
	}
	return c.admit(ctx, l, p, old, n)
}

// admit installs and starts a node that is in the active configuration. `old` is that before this command.
func (c *command) admit(ctx context.Context, l *live, p *preflight, old *conf.Config, n *setup.Node) error {
	replacing := isReplacement(ctx, p.hosts[n.Name], old, n.Name)
	known, _ := l.readKeys(ctx, old.KeyFile) // checkNewNode has reported an error
	if replacing {
		c.revokeLogin(ctx, namesOf(l.config), n.Name)
		// The key cannot change before the node has joined. With this request, it changes even if the command fails.
		_, _ = l.client.Genkey(ctx, wire.Genkey{Revoke: true}) // revokeKey reports an error
	}
	source := l.state.NodeName(l.state.Local, "")
	err := p.hosts[n.Name].install(ctx, string(l.text))
	if err == nil {
		err = c.shareKey(ctx, []string{source, n.Name}, string(l.text))
	}
	if err == nil {
		if err = c.startNodes(ctx, p, []string{n.Name}, l.shellHost); err != nil {
			// With two_node, a node that cannot join has quorum by itself.
			err = errors.Join(err, c.stopNodes(ctx, p, []string{n.Name}))
		}
	}
	if err != nil {
		return fmt.Errorf("%w\n%s is in cluster.conf, and its vote is missing; repeat this command, or run ccs --retirenode %[2]s", err, n.Name)
	}
	c.println("%s has joined the cluster.", n.Name)
	if replacing {
		c.finishKeyChange(ctx, l, known)
	}
	lists := func(d conf.FailoverDomain) bool {
		return slices.ContainsFunc(d.Members, func(m conf.DomainMember) bool { return m.Node == n.Name })
	}
	isGroup := func(d conf.FailoverDomain) bool { return d.Restricted || len(d.Members) > 1 } // not one of --prefer
	if slices.ContainsFunc(l.config.Domains, isGroup) && !slices.ContainsFunc(l.config.Domains, lists) {
		c.println("It is in no failover domain; add it with ccs --addfailoverdomainnode.")
	}
	return errors.Join(c.inherit(ctx, l.shellHost, p.hosts[n.Name], l.config), c.confirmWatchdogs(ctx, p))
}

// withNode returns the configuration with a node, or nil if the active one lists it.
func withNode(l *live, n *setup.Node) ([]byte, error) {
	if l.config.NodeByName(n.Name) != nil {
		return nil, nil
	}
	return setup.WithNode(l.text, l.config, *n, "")
}

// checkNewNode runs all checks for a host that is about to join.
func (c *command) checkNewNode(ctx context.Context, l *live, n *setup.Node) (*preflight, error) {
	members, offline := l.membership()
	p := c.beginPreflight(ctx, append(members, n.Name))
	c.joinSecondLink(ctx, p, l.config, n)
	next, err := withNode(l, n)
	p.joiner, p.joined = n.Name, l.text
	if err == nil && next != nil {
		p.joined = next
		_, err = l.dryRun(ctx, next)
	}
	if err != nil {
		p.problems = append(p.problems, err.Error())
	}
	p.expect(p.joined, n.Name)
	for _, name := range without(offline, n.Name) {
		p.warnings = append(p.warnings, name+" is offline, so its names and logins are not checked")
	}
	var listeners []string
	if p.hosts[n.Name] != nil {
		found := p.inspect(ctx, n.Name, l.config.KeyFile)
		theirs, _ := backup.Load([]byte(found.text))
		returns := l.config.NodeByName(n.Name) != nil && (found.text == "" || theirs != nil && theirs.Name == l.config.Name)
		if used := found.text != "" || found.hasRun || found.running || found.exists(); used && !returns {
			p.add(n.Name, "it already has a cluster.conf, a corosync key or state; run ccs --retirenode in its cluster, or move %s and %s away", "/etc/cluster", cluster.StateDir)
		}
		if ours, err := l.readKeys(ctx, l.config.KeyFile); err != nil {
			p.add(c.hostName(), "%v", err)
		} else if returns && found.exists() && found.active != ours.active {
			p.add(n.Name, "its corosync key %s differs from that of the cluster; remove it", found.file)
		}
		if !found.running {
			listeners = []string{n.Name}
		}
	}
	p.checkBMCs(ctx, []*setup.Node{n})
	p.checkJoinerWitness(ctx, l.config, n.Name)
	return p, c.finishPreflight(ctx, p, l.config.Port, listeners)
}
