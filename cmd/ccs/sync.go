package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/beevik/etree"

	"fangnetz/internal/model/conf"
)

// send stores a configuration on one host as a pending edit: a cluster.conf that is marked as not activated.
// If `activate` is true, send activates the configuration on all nodes instead, as --sync --activate does.
func (c *command) send(ctx context.Context, name, text string, activate bool) error {
	h, err := c.reach(ctx, name)
	if err != nil {
		return err
	}
	if activate {
		return c.activate(ctx, once(append([]string{name}, nodesOf(text)...)), text)
	}
	return h.stage(ctx, text, c.base, false)
}

// report prints the warnings among faults, and also the errors if withErrors is set.
func (c *command) report(faults conf.Faults, withErrors bool) {
	for _, f := range faults {
		if f.Severity == conf.Warning || f.New || withErrors && f.Severity < conf.Warning {
			fmt.Fprintf(c.stderr, "%s: %s\n", f.Severity, f.Message)
		}
	}
}

// sync increments the version and sends the configuration to all nodes that it lists
// (docs/dev/rhcs/ccs.md, "Over the network"). With -f but without -h, it only rewrites the file.
func (c *command) sync(ctx context.Context, _ string) error {
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.beginEdit(ctx); err != nil {
		return err
	}
	root, err := c.loadCluster(ctx)
	if err != nil {
		return err
	}
	before := asRead.write(root)
	if err := raise(root); err != nil {
		return err
	}
	if c.q.has("file") && !c.q.has("host") {
		return c.store(ctx, before, root)
	}
	if err := c.check(ctx, root); err != nil {
		return err
	}
	text := indented.write(root)
	c.debug(text)
	if err := c.backup(before); err != nil {
		return err
	}
	nodes := nodeNames(root)
	if c.q.has("activate") {
		return c.activate(ctx, nodes, text)
	}
	if err := c.refuseStale(ctx, nodes, text); err != nil {
		return err
	}
	for _, name := range nodes {
		h, err := c.reach(ctx, name)
		if err == nil {
			err = h.stage(ctx, text, c.base, true)
		}
		if err != nil {
			return err
		}
	}
	c.hint("The configuration is on all nodes, but is not active yet. Run ccs --sync --activate.")
	return c.shareKey(ctx, nodes, text)
}

func nodeNames(root *etree.Element) []string {
	var names []string
	for _, n := range children(child(root, "clusternodes"), "clusternode") {
		names = append(names, get(n, "name"))
	}
	return names
}

// nodesOf returns the node names in a configuration text, or nil if the text cannot be parsed.
func nodesOf(text string) []string {
	root, err := parse(text)
	if err != nil || root == nil {
		return nil
	}
	return nodeNames(root)
}

// asked returns the nodes on which the cluster may be running: the target host, the given nodes, and the
// nodes in the host's current cluster.conf. The new configuration may have dropped some of the latter.
func (c *command) asked(ctx context.Context, nodes []string) []string {
	all := append([]string{c.hostName()}, nodes...)
	if h, err := c.reach(ctx, c.hostName()); err == nil {
		text, _ := h.read(ctx) // a missing file contributes no nodes
		all = append(all, nodesOf(text)...)
		if m, ok := h.(*shellHost); ok && c.q.has("file") { // the new text does not continue that one; see written
			m.was, c.lastRead = "", conf.Sum(c.was)
		}
	}
	return once(all)
}

// activate activates the configuration text on all members or none. Nodes that are not members, such as new
// ones, receive the file for their next start. If cmand is not running anywhere, all nodes must be reachable.
// In that case, every node first stores the file as a pending edit, and only afterwards as the configuration
// for the next start. A failure in the first step therefore leaves only pending edits.
func (c *command) activate(ctx context.Context, nodes []string, text string) error {
	var faults conf.Faults
	var unreached error
	asked := c.asked(ctx, nodes)
	for _, name := range asked {
		h, err := c.reach(ctx, name)
		if err != nil {
			unreached = errors.Join(unreached, err)
			continue
		}
		faults = h.validate(ctx, text)
		effects := slices.DeleteFunc(c.effectsOn(ctx, h, text), func(line string) bool {
			return slices.ContainsFunc(faults, func(f conf.Fault) bool { return f.Severity == conf.Warning && f.Message == line })
		})
		added := c.additionOn(ctx, h, text)
		members, err := h.push(ctx, text, cmp.Or(c.base, sum(text)))
		if errors.Is(err, errDown) {
			// cmand may be running on another node, so connect to the remaining ones in parallel.
			c.dial(ctx, asked...)
			continue
		}
		// Print only the warnings, because a refusal from cmand already lists the errors.
		c.report(faults, false)
		if err == nil {
			c.activated = true
			if own, ok := c.hosts[c.hostName()].host.(*shellHost); ok && c.base != "" {
				own.takeLostEdit(ctx) // this update has continued that edit
			}
			if added.services != nil { // --sync activates an edit for the second time
				c.added = added
			}
			c.hint("%s", strings.Join(append(effects, "The configuration is active."), "\n"))
			c.deliver(ctx, name, nodes, members, text)
		}
		return err
	}
	if unreached != nil {
		// Do not treat the cluster as stopped: it may be running on an unreachable node.
		return unreached
	}
	if err := c.refuseStale(ctx, nodes, text); err != nil {
		return err
	}
	// Print the errors but continue, because scripts build a new cluster step by step, and the intermediate
	// files are incomplete.
	c.report(faults, true)
	c.hint("cmand runs on no node, so the configuration takes effect when the cluster starts.")
	return c.install(ctx, nodes, text, true)
}

// install distributes the corosync key to the nodes, which must already be connected, and stores a
// configuration on them as a pending edit. If `stopped` is true, the edit then becomes the configuration for
// the next start.
func (c *command) install(ctx context.Context, nodes []string, text string, stopped bool) error {
	if err := c.shareKey(ctx, nodes, text); err != nil {
		return err
	}
	stage := func(h host, ctx context.Context, text string) error { return h.stage(ctx, text, c.base, true) }
	steps := []func(host, context.Context, string) error{stage}
	if stopped {
		steps = append(steps, host.install)
	}
	for _, write := range steps {
		for _, name := range nodes {
			if err := write(c.hosts[name].host, ctx, text); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// deliver copies the configuration text, and the corosync key of the member `source`, to the nodes that are
// not members. An unreachable node gets the file when it rejoins.
func (c *command) deliver(ctx context.Context, source string, nodes, members []string, text string) {
	configured := nodesOf(text)
	for _, name := range nodes {
		// The source may have been addressed by a name that is not in cluster.conf, such as localhost.
		aliasOfMember := name == source && !slices.Contains(configured, name)
		if aliasOfMember || slices.Contains(members, name) {
			continue
		}
		h, err := c.reach(ctx, name)
		if err == nil {
			err = h.install(ctx, text)
		}
		if err == nil {
			err = c.shareKey(ctx, []string{source, name}, text)
		}
		if err != nil {
			fmt.Fprintf(c.stderr, "ccs: %s does not have the new configuration yet: %s\n", name, strings.TrimSpace(err.Error()))
		}
	}
}

// checkconf compares the file, or the host's cluster.conf, with the cluster.conf of every node.
// Whitespace is significant, except for tabs.
func (c *command) checkconf(ctx context.Context, _ string) error {
	root, err := c.loadCluster(ctx)
	if err != nil {
		return err
	}
	text, same := asRead.write(root), true
	for _, name := range nodeNames(root) {
		if name == c.hostName() && !c.q.has("file") {
			continue
		}
		h, err := c.reach(ctx, name)
		if err != nil {
			return err
		}
		theirs, err := h.read(ctx)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		other, perr := parse(strings.ReplaceAll(theirs, "\t", ""))
		if err != nil || perr != nil || other == nil || asRead.write(other) != strings.ReplaceAll(text, "\t", "") {
			c.println("Node: %s does not match", name)
			same = false
		}
	}
	if !same {
		return &refusal{1, ""}
	}
	c.println("All nodes in sync.")
	return nil
}
