package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/backup"
	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// joinTime is how long the nodes may take to join after their start. It is shorter than post_join_delay.
const joinTime = 2 * time.Minute

// setup creates and starts a cluster. It skips what an interrupted attempt has done.
func (c *command) setup(ctx context.Context, name string) error {
	if err := c.createCluster(ctx, name); err != nil {
		return fmt.Errorf("cannot set up the cluster: %w", err)
	}
	return nil
}

func (c *command) createCluster(ctx context.Context, name string) error {
	if c.q.has("file") || c.q.has("host") || len(c.q.operands) == 0 {
		return errors.New("write ccs --setup CLUSTER NODE=BMC..., without -f and -h")
	}
	nodes, err := c.newNodes(c.q.operands)
	if err != nil {
		return err
	}
	p, text, err := c.checkNewCluster(ctx, name, nodes)
	if err != nil {
		return err
	}
	if c.q.has("dry-run") {
		for _, n := range nodes {
			n.Password = conf.Redacted
		}
		c.say("%sAll checks have passed. Nothing was changed.", setup.Recommended(name, values(nodes)))
		return nil
	}
	// Another setup may have been faster. The lock orders the two, and the second finds the first one's file.
	unlock, err := p.hosts[slices.Min(p.names)].lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	running := p.checkUnused(ctx, text)
	if err := p.verdict(); err != nil {
		return err
	}
	if len(running) == 0 {
		if err := c.install(ctx, p.names, text, true); err != nil {
			return fmt.Errorf("%w; repeat this command", err)
		}
		c.say("Installed %s and a new corosync key on %s.", defaultFile, cluster.Plural(len(nodes), "node"))
	}
	if err := c.startNodes(ctx, p, p.names, p.hosts[p.names[0]]); err != nil {
		// The nodes that have started would fence the others. They run no service yet.
		wait.Map(p.names, len(p.names), func(name string) error { return p.hosts[name].stop(context.WithoutCancel(ctx), true) })
		return fmt.Errorf("%w\ncmand is stopped on all nodes; correct that, and repeat this command", err)
	}
	if len(running) == len(nodes) {
		c.say("No change: cluster %s is already running.", name)
	} else {
		c.say("Cluster %s is running. Protect a VM with ccs --addvm NAME --activate.", name)
	}
	return nil
}

func values(nodes []*setup.Node) (list []setup.Node) {
	for _, n := range nodes {
		list = append(list, *n)
	}
	return list
}

// checkNewCluster runs all checks, and returns the cluster's cluster.conf.
func (c *command) checkNewCluster(ctx context.Context, name string, nodes []*setup.Node) (*preflight, string, error) {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	p := c.beginPreflight(ctx, names)
	p.problems = append(setup.CheckNames(name, values(nodes)), p.problems...)
	p.checkBMCs(ctx, nodes)
	text := string(setup.Recommended(name, values(nodes)))
	config, err := backup.Load([]byte(text))
	if err != nil && len(p.problems) == 0 {
		p.problems = append(p.problems, err.Error())
	}
	listeners := p.names
	if running := p.checkUnused(ctx, text); len(running) > 0 || config == nil {
		listeners = nil // corosync has the port
		config = &conf.Config{}
	}
	p.examine(ctx, config.Port, listeners)
	for _, text := range p.warnings {
		c.warn("%s", text)
	}
	return p, text, p.verdict()
}

// checkUnused refuses a host that has anything but the cluster.conf `text`. It returns the hosts that run cmand.
func (p *preflight) checkUnused(ctx context.Context, text string) (running []string) {
	var blank []string
	for _, name := range p.reached() {
		found := p.inspect(ctx, name, "")
		switch {
		case found.text != text && (found.text != "" || found.running):
			p.add(name, "it already has another %s; to add a node to its cluster, use ccs --joinnode", defaultFile)
		case found.text == "" && found.hasRun:
			p.add(name, "it has the state of an earlier cluster in %s; move that away", defaultStateDir)
		case found.text == "":
			blank = append(blank, name)
		}
		if found.running {
			running = append(running, name)
		}
	}
	if len(running) > 0 && len(blank) > 0 && len(p.problems) == 0 {
		p.add(blank[0], "the cluster already runs without it; use ccs --joinnode")
	}
	return running
}

// startNodes starts and enables cmand on nodes, and waits until `observer` sees them as members of a quorum.
func (c *command) startNodes(ctx context.Context, p *preflight, names []string, observer *shellHost) error {
	ctx, cancel := context.WithTimeout(ctx, joinTime)
	defer cancel()
	if err := errors.Join(wait.Map(names, len(names), func(name string) error {
		if err := p.hosts[name].start(ctx, c.lasting()); err != nil {
			return fmt.Errorf("cannot start cmand on %s: %w; see journalctl -u cmand there", name, err)
		}
		return nil
	})...); err != nil {
		return err
	}
	for {
		st, _ := observer.client.Status(ctx) // without an answer, all nodes are missing
		missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			m, err := st.FindNode(name)
			return err == nil && m.Manager && st.Quorate
		})
		if len(missing) == 0 {
			return nil
		}
		if wait.Sleep(ctx, 200*time.Millisecond) != nil {
			return fmt.Errorf("%s did not join within %v; see journalctl -u cmand there", strings.Join(missing, ", "), joinTime)
		}
	}
}
