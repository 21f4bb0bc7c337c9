package app

import (
	"context"
	"errors"
	"log/slog"
	"strconv"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/damage"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// ringConfig extracts the corosync settings from the configuration.
func ringConfig(p paths, c *conf.Config, me *conf.Node) corosync.RingConfig {
	s := corosync.RingConfig{
		Name: c.Name, ID: c.ClusterID, Local: me.ID,
		TwoNode: c.TwoNode, ExpectedVotes: c.ExpectedVotes,
		Transport: c.Transport, Multicast: c.Multicast, TTL: c.TTL, Port: c.Port,
		AltPort: c.AltPort, LinkMode: c.Totem.RRPMode, MTU: c.Totem.NetMTU,
		Token: c.Totem.Token, Consensus: c.Totem.Consensus,
		SecAuth: c.Totem.SecAuth, KeyFile: inUse(p, c),
	}
	device := c.Device()
	s.Device = corosync.Device{Votes: device.Votes, Timeout: device.Timeout, SyncTimeout: device.SyncTimeout, Stall: c.DiskStall()}
	if a := c.Arbiter; a != nil {
		s.Device.Net = corosync.NetDevice{Host: a.Host, Port: a.Port, Algorithm: a.Algorithm, TieBreaker: a.TieBreaker, TLS: a.TLS}
	}
	for _, a := range c.Totem.Extra {
		// The conversion always succeeds, because package conf has validated the value.
		if n, err := strconv.Atoi(a.Value); err == nil {
			s.Totem = append(s.Totem, corosync.Option{Key: a.Key, Value: n})
		}
	}
	for _, n := range c.Nodes {
		s.Nodes = append(s.Nodes, corosync.Node{Name: n.Name, ID: n.ID, Votes: n.Votes,
			Addresses: n.Names()})
	}
	return s
}

// openHost returns this host's hypervisor, and logs warnings about unsafe libvirt settings.
func openHost(p paths, node string, reports *damage.Reports, log *slog.Logger) *hypervisor.Host {
	for _, advice := range hypervisor.Advice("/etc") {
		log.Warn(advice)
	}
	guard := startGuard(p)
	if err := guard.ForgetStarts(); err != nil {
		log.Warn("cannot reset the start guard", "err", err)
	}
	dialer := nodeDialer(p)
	dialer.Warn = func(text string) { log.Warn("SSH configuration: " + text) }
	return hypervisor.Open(hypervisor.Options{
		RunDir:    p.runDir,
		Starting:  guard.Starting,
		Processes: hypervisor.NewProcesses(p.runDir),
		Damaged:   reports.Add,
		Node:      node,
		StateDir:  p.stateDir,
		SSH:       dialer,
		Note:      func(vm, text string) { log.Warn(text, "vm", vm) },
	})
}

// configure passes the list of VMs to the hypervisor, and logs the VM settings that cannot be honored.
func configure(h *hypervisor.Host, c *conf.Config, log *slog.Logger) {
	h.Configure(c)
	for _, svc := range c.Services {
		if svc.VM == nil {
			continue
		}
		for _, err := range svc.VM.Refusals() {
			log.Warn(err.Error(), "service", svc.FullName())
		}
	}
}

// host adapts hypervisor.Host to the daemon's Hypervisor interface.
type host struct{ *hypervisor.Host }

var _ daemon.Saver = host{}

func (h host) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (bool, error) {
	err := h.Host.Migrate(ctx, svc, node, progress)
	m, ok := errors.AsType[*hypervisor.MigrateError](err)
	return ok && m.Outcome == hypervisor.StillHere, err
}
