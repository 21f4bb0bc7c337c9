package app

import (
	"context"
	"net"
	"net/netip"
	"os/user"
	"sync"

	"fangnetz/internal/admin/doctor"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// examineHost runs the doctor's checks on this host, using the cluster.conf on disk.
func examineHost(ctx context.Context, p paths, samplePeers bool) (cluster.Examination, error) {
	c, me, err := whoIsHere(ctx, p)
	if err != nil {
		return cluster.Examination{}, err
	}
	h := view(ctx, p, c, me)
	h.SamplePeers = samplePeers
	return doctor.Examine(ctx, h), nil
}

func baseline(ctx context.Context, all []cluster.Examination) []cluster.Finding {
	return doctor.Baseline(ctx, hypervisor.BaselineCPU, all)
}

// whoIsHere reads the configuration, and finds this host in it.
func whoIsHere(ctx context.Context, p paths) (*conf.Config, *conf.Node, error) {
	text, err := conf.ReadFile(p.config)
	if err != nil {
		return nil, nil, err
	}
	doc, err := conf.Parse(p.config, text)
	if err != nil {
		return nil, nil, err
	}
	c, _ := doc.Config()
	s, err := thisHost(corosync.KnownAddresses(p.runDir, p.stateDir))
	if err != nil {
		return nil, nil, err
	}
	// Match by host name first. A node name that does not resolve then becomes a finding and does not abort
	// the doctor.
	me := c.LocalNode(s.hostname, nil)
	if me == nil {
		me, err = s.whoAmI(ctx, c)
	}
	return c, me, err
}

// view returns the doctor.Host that describes this host.
func view(ctx context.Context, p paths, c *conf.Config, me *conf.Node) doctor.Host {
	agents := &fence.Fencer{}
	dialer := &ssh.Dialer{Names: c.LinkNames}
	ring := sync.OnceValue(func() corosync.Addresses {
		var names []string
		for _, n := range c.Nodes {
			names = append(names, n.Names()...)
		}
		return corosync.Locate(ctx, names, corosync.KnownAddresses(p.runDir, p.stateDir))
	})
	home := ""
	if u, err := user.Current(); err == nil { // without a home directory there are no SSH keys to check
		home = u.HomeDir
	}
	return doctor.Host{
		Root: "/", Conf: c, Node: me, File: p.config, Release: version, ActiveText: daemon.LastConfig(p.stateDir),
		RunDir: p.runDir, StateDir: p.stateDir, KeyFile: keyFile(p, c), Home: home,
		Run: doctor.Command, Space: doctor.Measure, Status: wire.New(p.socket).Status, Membership: wire.New(p.socket).Membership,
		Watchdog: func(ctx context.Context) (watchdog.Armed, error) { return watchdog.Describe(ctx, watchdogSocket(p)) },
		Lookup: func(ctx context.Context, name string) ([]netip.Addr, error) {
			found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
			if len(found) > 1 && ring()[name].IsValid() {
				found = []netip.Addr{ring()[name]}
			}
			return found, err
		},
		Reverse:   net.DefaultResolver.LookupAddr,
		Login:     func(ctx context.Context, node string) error { return hypervisor.CheckPeer(ctx, dialer, c, node) },
		LinkLogin: hypervisor.CheckLink,
		DirectPath: func(ctx context.Context, vm *conf.VM, node string) error {
			return hypervisor.CheckDirectPath(ctx, dialer, vm, node)
		},
		Certificates: func(vm *conf.VM) error { return hypervisor.CheckCertificates(ctx, "/", vm, me.Name) },
		LockManager:  hypervisor.LockManager,
		Definition:   func(svc conf.Service) (string, error) { return startDefinition(p, svc) },
		Readiness: func(ctx context.Context, req readiness.Request) readiness.Report {
			return checkReadiness(ctx, p, req, false)
		},
		XMLFile: func(svc conf.Service) (path, text string) {
			file, _ := hypervisor.FileDefinition(svc) // the readiness check reports the error
			return file.Path, file.Text
		},
		DiskDifferences: func(svc conf.Service) []string {
			_, differences, _ := nextStart(p, svc) // the readiness check reports the error
			return differences
		},
		Metadata: func(agent string) (*fence.Metadata, error) { return agents.Metadata(ctx, agent) },
	}
}
