package app

import (
	"context"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"fangnetz/internal/host/health"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"

	"github.com/urfave/cli/v2"
)

// startDefinition returns the XML from which the cluster would start a VM on this node, or "" if there is
// none. It changes nothing, because it runs concurrently with the daemon.
func startDefinition(p paths, svc conf.Service) (string, error) {
	text, _, err := nextStart(p, svc)
	return text, err
}

// readinessNode gives package readiness access to this node's VM definitions, its libvirtd, and SSH logins to
// other nodes.
func readinessNode(p paths, h *hypervisor.Host) readiness.Node {
	return readiness.Node{
		Definition: func(svc conf.Service) (string, error) { return startDefinition(p, svc) },
		ImageStorage: func(svc conf.Service) vmrecord.StorageMap {
			stored, _ := storedRecord(p, svc) // Definition reports the error
			return stored.Storage
		},
		Chains: func(svc conf.Service) vmrecord.Chains {
			stored, _ := storedRecord(p, svc)
			return stored.Chains
		},
		Temporary: func(svc conf.Service) []string {
			stored, _ := storedRecord(p, svc)
			return stored.TemporaryImages()
		},
		Managed: sync.OnceValue(startGuard(p).Managed),
		LastLibvirt: func(svc conf.Service) uint32 {
			stored, _ := storedRecord(p, svc)
			return stored.Libvirt
		},
		Requirements: serviceReader().Requirements,
		Libvirt:      h.Inventory,
		Login: func(ctx context.Context, svc conf.Service, node string) error {
			return hypervisor.CheckMigrationPath(ctx, nodeDialer(p), svc.VM, node)
		},
	}
}

// serviceReader returns a Host that runs no service. It caches the agents' metadata between the checks.
var serviceReader = sync.OnceValue(func() *resource.Host {
	h := resource.NewHost(nil, nil)
	h.Agents = func(ctx context.Context) (resource.Agents, error) {
		known, _, err := resource.Known(ctx, resource.AgentDir)
		return known, err
	}
	return h
})

// checkedProcesses serves all readiness checks of this process.
var checkedProcesses = hypervisor.NewProcesses("")

// checkReadiness checks whether this node could start the requested VMs. It runs in the calling process, and changes
// nothing unless `rescans` is set (see readiness.Node).
func checkReadiness(ctx context.Context, p paths, req readiness.Request, rescans bool) readiness.Report {
	h := hypervisor.Open(hypervisor.Options{Processes: checkedProcesses})
	defer h.Disconnect()
	n := readinessNode(p, h)
	n.Rescans = rescans
	return readiness.Check(ctx, n, req)
}

func hostTargets(p paths) []readiness.Target {
	return readiness.HostTargets(filepath.Dir(p.config), p.stateDir, p.runDir)
}

// probeChild returns a child process for work that may hang on a disk or a device. The child has its own
// process name, so that `pidof cmand` finds only the daemon.
func probeChild(p paths, name string, log *slog.Logger) *health.Child {
	return health.NewChild(func() *exec.Cmd {
		cmd := exec.Command("/proc/self/exe", "--config", p.config, "--run-dir", p.runDir, "--state-dir", p.stateDir, "probe")
		// Resolve names as QEMU does. Go's own resolver caches /etc/hosts for five seconds.
		cmd.Env = append(cmd.Environ(), "GODEBUG=netdns=cgo")
		cmd.Args[0] = name
		return cmd
	}, log)
}

// probeCommand is the hidden command that the child process of probeChild runs.
func probeCommand(p *paths, stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: "probe", Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			n := readinessNode(*p, hypervisor.Open(hypervisor.Options{Processes: checkedProcesses})) // the probes of libvirtd share one connection
			local := health.Local{
				CheckVMs: func(ctx context.Context, req readiness.Request) readiness.Report {
					return checkReadiness(ctx, *p, req, true)
				},
				ProbeTarget: func(ctx context.Context, t readiness.Target) *readiness.Problem { return readiness.Probe(ctx, n, t) },
				Examine:     func(ctx context.Context) (cluster.Examination, error) { return examineHost(ctx, *p, true) },
			}
			return local.Serve(c.Context, os.Stdin, stdout)
		},
	}
}
