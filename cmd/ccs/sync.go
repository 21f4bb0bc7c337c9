package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/beevik/etree"

	"fangnetz/internal/model/conf"
)

// send gives one host a configuration as an edit, or, when it is to be activated, has
// all nodes take it, as sync does.
func (c *command) send(ctx context.Context, name, text string, activate bool) error {
	h, err := c.reach(ctx, name)
	if err != nil {
		return err
	}
	if activate {
		return c.activate(ctx, once(append([]string{name}, nodesOf(text)...)), text)
	}
	return h.stage(ctx, text, false)
}

// report prints the warnings among faults, and the errors if asked to.
func (c *command) report(faults conf.Faults, withErrors bool) {
	for _, f := range faults {
		if f.Severity == conf.Warning || withErrors && f.Severity < conf.Warning {
			fmt.Fprintf(c.stderr, "%s: %s\n", f.Severity, f.Message)
		}
	}
}

// sync brings the configuration to all nodes that it lists, with the next version
// (ccs, "Over the network"). Of a file alone, without a host, nothing is sent.
func (c *command) sync(ctx context.Context, _ string) error {
	unlock, err := c.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	root, err := c.load(ctx)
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
	for _, name := range nodes {
		h, err := c.reach(ctx, name)
		if err == nil {
			err = h.stage(ctx, text, true)
		}
		if err != nil {
			return err
		}
	}
	return c.shareKey(ctx, nodes, text)
}

func nodeNames(root *etree.Element) []string {
	var names []string
	for _, n := range children(child(root, "clusternodes"), "clusternode") {
		names = append(names, get(n, "name"))
	}
	return names
}

// nodesOf is nodeNames of a text; none when it is no configuration.
func nodesOf(text string) []string {
	root, err := parse(text)
	if err != nil || root == nil {
		return nil
	}
	return nodeNames(root)
}

// asked are the nodes where the cluster may run: the host, those that are to have a new
// configuration, and those that the host's file lists, of which the new one may lack some.
func (c *command) asked(ctx context.Context, nodes []string) []string {
	all := append([]string{c.hostName()}, nodes...)
	if h, err := c.reach(ctx, c.hostName()); err == nil {
		text, _ := h.read(ctx) // without a file there are no others
		all = append(all, nodesOf(text)...)
	}
	return once(all)
}

// activate brings text into force on all members or none. Nodes that are none, as new
// ones, get the file for their start. Where no cmand runs at all, each node gets it so,
// once all were reached and have stored it as an edit: after a failure it is one.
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
		members, err := h.push(ctx, text)
		if errors.Is(err, errDown) {
			c.dial(ctx, asked...) // it may run on another
			continue
		}
		c.report(faults, false) // cmand's refusal lists the errors
		if err == nil {
			c.deliver(ctx, name, nodes, members, text)
		}
		return err
	}
	if unreached != nil { // the cluster may run there
		return unreached
	}
	c.report(faults, true) // nothing runs, and scripts build a new cluster through incomplete files
	return c.install(ctx, nodes, text, true)
}

// install gives reached nodes the key, and text as an edit. In a stopped cluster, text then
// becomes the configuration for the next start.
func (c *command) install(ctx context.Context, nodes []string, text string, stopped bool) error {
	if err := c.shareKey(ctx, nodes, text); err != nil {
		return err
	}
	stage := func(h host, ctx context.Context, text string) error { return h.stage(ctx, text, true) }
	steps := []func(host, context.Context, string) error{stage}
	if stopped {
		steps = append(steps, host.place)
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

// deliver gives the file, and the key of the member source, to nodes that are not members.
// An unreachable node gets the file when it rejoins.
func (c *command) deliver(ctx context.Context, source string, nodes, members []string, text string) {
	configured := nodesOf(text)
	for _, name := range nodes {
		aliasOfMember := name == source && !slices.Contains(configured, name) // such as localhost
		if aliasOfMember || slices.Contains(members, name) {
			continue
		}
		h, err := c.reach(ctx, name)
		if err == nil {
			err = h.place(ctx, text)
		}
		if err == nil {
			err = c.shareKey(ctx, []string{source, name}, text)
		}
		if err != nil {
			fmt.Fprintf(c.stderr, "ccs: %s does not have the new configuration yet: %s\n", name, strings.TrimSpace(err.Error()))
		}
	}
}

// checkconf compares the file, or the host's, with that of every node. White space
// counts, but for tabs.
func (c *command) checkconf(ctx context.Context, _ string) error {
	root, err := c.load(ctx)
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
			c.say("Node: %s does not match", name)
			same = false
		}
	}
	if !same {
		return &refusal{1, ""}
	}
	c.say("All nodes in sync.")
	return nil
}
