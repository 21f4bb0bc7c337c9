package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// stoppedSingleNode returns the cluster.conf of the host that the options name, if that is a cluster of one node whose
// cmand is stopped.
func (c *command) stoppedSingleNode(ctx context.Context) (text []byte, config *conf.Config) {
	h, err := c.shellOn(ctx, c.hostName())
	if err != nil || c.q.has("file") || mayRun(ctx, h) {
		return nil, nil
	}
	file, _ := h.read(ctx) // Load refuses the empty text
	if config, err = backup.Load([]byte(file)); err != nil || len(config.Nodes) != 1 {
		return nil, nil
	}
	return []byte(file), config
}

// joinSecond makes a pair of a single node. That node runs without corosync, so its cmand must restart.
func (c *command) joinSecond(ctx context.Context, text []byte, config *conf.Config, services []cluster.Service, n *setup.Node) error {
	first := config.Nodes[0].Name
	p := c.beginPreflight(ctx, []string{first, n.Name})
	if len(p.names) == 1 {
		return fmt.Errorf("%s is already the node of this cluster", first)
	}
	w := p.planWitness(ctx, config.Name, c.q.asked["witness"], text)
	p.checkBMCs(ctx, []*setup.Node{n})
	c.joinSecondLink(ctx, p, config, n)
	next, err := setup.WithNode(text, config, *n, w.Path)
	if p.joiner, p.joined = n.Name, next; err == nil {
		_, err = backup.Load(next)
	}
	if err != nil {
		p.problems = append(p.problems, err.Error())
	}
	p.expect(next, p.names...)
	p.requireWitness(w)
	if p.hosts[n.Name] != nil {
		found := p.inspect(ctx, n.Name, config.KeyFile)
		if found.text != "" && found.text != string(next) || found.hasRun || found.running {
			p.add(n.Name, "it already has a cluster.conf or state; run ccs --retirenode in its cluster, or move %s and %s away", "/etc/cluster", cluster.StateDir)
		}
	}
	if err := c.finishPreflight(ctx, p, config.Port, p.names); err != nil {
		return err
	}
	busy := slices.ContainsFunc(services, func(s cluster.Service) bool { return s.Owner != 0 })
	if busy && !c.q.has("dry-run") {
		return errors.New("all checks have passed, but a single node runs without corosync, so its services must stop once; " +
			"run ccs --stop and repeat this command, which starts them again")
	}
	c.announce(w)
	if len(p.watchdogOnly) > 0 {
		c.stateTrade(next)
	}
	if c.q.has("dry-run") {
		c.println("All checks have passed. Nothing was changed.")
		return nil
	}
	_, release := holdSignals(ctx)
	defer release()
	return c.formPair(context.WithoutCancel(ctx), p, w, string(next), config)
}

// formPair installs the configuration of a pair on its nodes, of which the first has run alone, and starts them.
func (c *command) formPair(ctx context.Context, p *preflight, w witnessPlan, text string, old *conf.Config) error {
	first, second := p.names[0], p.names[1]
	if err := w.create(ctx); err != nil {
		return err
	}
	// The first node gets the file last, so that the command can be repeated until then.
	err := p.hosts[first].stop(ctx, false)
	if err == nil {
		err = c.shareKey(ctx, p.names, text)
	}
	if err == nil {
		err = p.hosts[second].install(ctx, text)
	}
	if err == nil {
		err = p.hosts[first].install(ctx, text)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%w; repeat this command, or start %s alone with ccs --start", err, first), w.discard(ctx))
	}
	if w.Path != "" {
		err = c.armWatchdogs(ctx, p, p.names)
	}
	if err == nil {
		err = c.startNodes(ctx, p, p.names, p.hosts[first])
	}
	if err != nil {
		return errors.Join(err, c.stopNodes(ctx, p, p.names), errors.New("run ccs --startall when the cause is fixed"))
	}
	c.println("%s has joined the cluster.", second)
	copyErr := c.inherit(ctx, p.hosts[first], p.hosts[second], old)
	if err := p.awaitVote(ctx, w.Path); err != nil {
		return errors.Join(copyErr, err)
	}
	return errors.Join(copyErr, c.confirmWatchdogs(ctx, p))
}
