package main

import (
	"context"
	"fmt"
	"slices"
	"syscall"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

// showVersion prints the protocol version and the configuration version.
func (c *command) showVersion(ctx context.Context) int {
	st, err := c.client.Status(ctx)
	if err != nil {
		return c.noAnswer()
	}
	fmt.Fprintf(c.stdout, "%s config %d\n", c.compat.protocol, st.Cluster.ConfigVersion)
	return 0
}

// reload implements version -r. Like ccs_tool update, it activates this node's cluster.conf on all members,
// but it prints cman_tool's messages
// (docs/dev/rhcs/cman.md, "leave, kill, expected, votes, wait, version, debug"). cmand validates and
// distributes in one step, so -D, -S and -z have no effect.
func (c *command) reload(ctx context.Context, q options) int {
	report := func(text string) {
		if q.has('d') {
			fmt.Fprintln(c.stdout, text)
		}
	}
	if c.compat.groups {
		return c.setVersion(ctx, q, report)
	}
	if q.options['r'] != "" {
		fmt.Fprintln(c.stderr, "Warning: specifying a version for the -r flag is deprecated and no longer used")
	}
	if _, err := c.client.Status(ctx); err != nil {
		return c.noAnswer()
	}
	report("Getting config variables")
	text, err := conf.ReadFile(c.conf)
	if err != nil {
		fmt.Fprintln(c.stderr, err)
		return c.die("Unable to retrive the new config version\n")
	}
	report("Validating configuration")
	report("Telling cman the new version number")
	return c.push(ctx, text, report)
}

// push sends a configuration to cmand and prints the result.
func (c *command) push(ctx context.Context, text []byte, report func(string)) int {
	answer, err := c.client.Update(ctx, c.conf, text)
	if status, ok := c.unasked(err); ok {
		return status
	}
	if err != nil {
		return c.die("Error loading configuration in corosync/cman: %s", wire.SystemError(err))
	}
	for _, fault := range slices.Concat(answer.Warnings, answer.UndoWarnings(), answer.Faults) {
		fmt.Fprintln(c.stderr, fault)
	}
	for _, n := range answer.Nodes {
		fmt.Fprintf(c.stderr, "%s: %s\n", n.Node, n.Problem)
	}
	switch {
	case len(answer.Faults) > 0:
		return c.die("Not reloading, configuration is not valid")
	case answer.Problem != "" && answer.To <= answer.From:
		return c.die("Not reloading, config version older or equal the running config")
	case answer.Problem != "" && len(answer.Nodes) > 0:
		return c.die("ccs_sync failed.\nIf you have distributed the config file yourself, try re-running with -S\n")
	case answer.Problem != "":
		fmt.Fprintln(c.stderr, answer.Problem)
		return c.die("Error loading configuration in corosync/cman")
	}
	report("Configuration succesfully updated or already running")
	return 0
}

// setVersion implements "version -r N" of RHCS 2.x. In that release, ccs_tool update distributed the file,
// and "version -r N" announced the new version to all nodes. In Fangnetz, ccs_tool update does both, so
// setVersion succeeds at once if version N is active. Otherwise setVersion activates cluster.conf if the file
// has version N.
func (c *command) setVersion(ctx context.Context, q options, report func(string)) int {
	if problem := number('r', q.options['r']); problem != "" {
		return c.die("%s", problem)
	}
	st, err := c.client.Status(ctx)
	if err != nil {
		return c.noAnswer()
	}
	if fmt.Sprint(st.Cluster.ConfigVersion) == q.options['r'] {
		return 0
	}
	text, err := conf.ReadFile(c.conf)
	if err != nil {
		return c.die("can't set version: %s", wire.SystemError(err))
	}
	doc, err := conf.Parse(c.conf, text)
	if err != nil {
		return c.die("can't set version: %v", err)
	}
	if config, _ := doc.Config(); fmt.Sprint(config.Version) != q.options['r'] {
		return c.die("can't set version: %s", wire.SystemError(syscall.EINVAL))
	}
	return c.push(ctx, text, report)
}
