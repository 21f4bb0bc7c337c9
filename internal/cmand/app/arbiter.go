package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/host/arbiter"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// configureDevice starts or stops corosync-qdevice and qdiskd to match the configuration.
func (n *node) configureDevice(c *conf.Config) error {
	n.arbiter.Configure(c.Arbiter)
	return n.qdisk.Configure(c)
}

func (n *node) setOutdated(outdated bool) {
	n.arbiter.SetOutdated(outdated)
	n.qdisk.SetOutdated(outdated)
}

func (n *node) deviceStatus(ctx context.Context) *cluster.QuorumDevice {
	if status := n.arbiter.Status(); status != nil {
		return status
	}
	return n.qdisk.Status(ctx)
}

// deviceObjections returns the reasons to refuse an update whose quorum device cannot work yet.
func deviceObjections(active, next *conf.Config) []string {
	return append(quorumDiskObjections(active.QuorumDisk, next.QuorumDisk), arbiterObjections(active.Arbiter, next.Arbiter)...)
}

// arbiterObjections returns the reasons to refuse an update whose arbiter this node cannot use.
func arbiterObjections(active, next *conf.Arbiter) []string {
	if next == nil || active != nil && *active == *next {
		return nil
	}
	if err := arbiter.Check(*next); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// arbiterSetupCommand is `cmand arbiter-setup`. It needs no running daemon.
func arbiterSetupCommand(p *paths, stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: "arbiter-setup", Usage: "install a TLS certificate from the network arbiter on all nodes", ArgsUsage: "HOST", HideHelpCommand: true,
		Description:  "Logs in as root over SSH to HOST and to the other nodes in cluster.conf.\n\nExample:\n  cmand arbiter-setup arbiter.example.com",
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(ctx *cli.Context) error {
			host := ctx.Args().First()
			if ctx.NArg() != 1 {
				return usageError{errors.New("usage: cmand arbiter-setup HOST")}
			}
			if !conf.ValidHost(host) {
				return usageError{fmt.Errorf("%q is not a host name or an IP address", host)}
			}
			text, err := conf.ReadFile(p.config)
			if err != nil {
				return fmt.Errorf("cannot read the configuration: %v", err)
			}
			c, _, err := usable(p.config, text)
			if err != nil {
				return err
			}
			me, err := findMyself(ctx.Context, *p, c, slog.New(slog.DiscardHandler))
			if err != nil {
				return fmt.Errorf("%s: %v", p.config, err)
			}
			var others []string
			for _, n := range c.Nodes {
				if n.ID != me.ID {
					others = append(others, n.Name)
				}
			}
			if err := arbiter.SetUp(ctx.Context, stdout, c.Name, host, others); err != nil {
				return err
			}
			if c.Arbiter == nil {
				fmt.Fprintf(stdout, "Next, add <arbiter host=%q/> to cluster.conf, and remove two_node and expected_votes.\n", host)
			}
			return nil
		},
	}
}
