package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/getopt"
)

const (
	syncLetters = "f:iwc:p:h"
	syncUsage   = "Usage: ccs_sync [-iw] [-f FILE] [NODE...]\n"
)

var syncHelp = getopt.Help{
	Name:    "ccs_sync",
	Summary: "copy cluster.conf and the corosync key to all nodes",
	Usage:   []string{"[options] [NODE...]"},
	Options: []getopt.Item{
		{"-f FILE", "copy FILE (default: /etc/cluster/cluster.conf)"},
		{"-i", "copy only to the nodes on the command line"},
		{"-w", "exit with status 1 after a warning"},
		{"-h", "print a short usage message"},
	},
	Ignored:  "cp",
	Examples: []string{"ccs_sync -f cluster.conf && ccs --startall", "ccs_sync && cman_tool version -r"},
}

// runSync implements the ccs_sync command.
func (c *command) runSync(ctx context.Context, args []string) int {
	file, given := defaultFile, map[byte]bool{}
	var nodes []string
	for opt, err := range getopt.Parse(args, syncLetters) {
		if err != nil {
			fmt.Fprintf(c.stderr, "ccs_sync: %v\n%s", err, syncUsage)
			return 1
		}
		given[opt.Letter] = true
		switch opt.Letter {
		case 'h':
			fmt.Fprint(c.stdout, syncUsage)
			return 0
		case 'f':
			file = opt.Arg
		case 0:
			// Ignore the port in NODE:PORT. RHCS used it to reach ricci, its remote management daemon.
			name, _, _ := net.SplitHostPort(opt.Arg)
			nodes = append(nodes, cmp.Or(name, opt.Arg))
		}
	}
	if getopt.Overridden(getopt.Parse(args, syncLetters), "").Refused(c.stderr, "ccs_sync") {
		return 1
	}
	getopt.Changing(c.stdout)
	if err := c.copyFile(ctx, file, nodes, given['i'], given['f']); err != nil {
		fmt.Fprintf(c.stderr, "ccs_sync: %v\n", err)
		return 1
	}
	if given['w'] && c.warned {
		return 1
	}
	return 0
}

// copyFile copies a file unchanged to the given nodes. Unless `only` is true, copyFile also copies the file
// to the nodes that the file lists. The copy is marked as a pending edit (not yet activated), unless the
// whole cluster is known to be stopped. An outdated file is copied only if the user has `named` it.
func (c *command) copyFile(ctx context.Context, file string, nodes []string, only, named bool) error {
	data, err := conf.ReadFile(file)
	if err != nil {
		return err
	}
	listed, err := c.listedNodes(file, data)
	if err != nil {
		return err
	}
	if !only {
		nodes = once(append(nodes, listed...))
	}
	if len(nodes) == 0 {
		return errors.New("-i requires at least one node")
	}
	c.dial(ctx, nodes...)
	var reached, missing []string
	for _, name := range nodes {
		if c.hosts[name].err != nil {
			missing = append(missing, name)
		} else {
			reached = append(reached, name)
		}
	}
	text := string(data)
	if !named && !conf.ReadMarker(file).Describes(data) {
		if err := c.refuseOlder(ctx, reached, text); err != nil {
			return err
		}
	}
	c.lastRead = sum(text)
	stopped := !only && len(missing) == 0 && !slices.ContainsFunc(reached, func(name string) bool { return mayRun(ctx, c.hosts[name].host) })
	if err := c.install(ctx, reached, text, stopped); err != nil {
		return err
	}
	if len(missing) > 0 {
		return fmt.Errorf("cannot reach %s; check name resolution and SSH access, then run ccs_sync again", strings.Join(missing, ", "))
	}
	return nil
}

// listedNodes returns the node names in a cluster.conf and prints the warnings about that file. It fails if
// cmand could not start from the file.
func (c *command) listedNodes(file string, data []byte) ([]string, error) {
	doc, err := conf.Parse(file, data)
	if err != nil {
		return nil, err
	}
	config, faults := doc.Config()
	if errs := faults.Errors(); len(errs) > 0 {
		return nil, errs
	}
	if err := config.Runnable(); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for _, f := range faults {
		if f.Severity != conf.Advice {
			c.warn("%s: %s", f.Position(), f.Message)
		}
	}
	var names []string
	for _, n := range config.Nodes {
		names = append(names, n.Name)
	}
	return names, nil
}
