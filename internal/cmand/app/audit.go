package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/audit"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/ringrules"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// auditHost implements daemon.AuditHost.
type auditHost struct {
	*fence.Fencer
	vms            *hypervisor.Host
	watchdogSocket string
	dialer         *ssh.Dialer
}

func (h auditHost) DescribeWatchdog(ctx context.Context) (watchdog.Armed, error) {
	return watchdog.Describe(ctx, h.watchdogSocket)
}

// syncTime limits the sync before a watchdog's test, because a share may hang.
const syncTime = 5 * time.Second

func (h auditHost) ExpireWatchdog(ctx context.Context, withhold time.Duration) (watchdog.Armed, error) {
	if withhold > 0 {
		limited, cancel := context.WithTimeout(ctx, syncTime)
		defer cancel()
		_, _ = wait.Call(limited, func(context.Context) (bool, error) { syscall.Sync(); return true, nil })
	}
	return watchdog.Expire(ctx, h.watchdogSocket, withhold)
}

func (h auditHost) TryRoute(ctx context.Context, r audit.Route) error {
	return cmp.Or(hypervisor.CheckRoute(ctx, h.dialer, r.VM(), r.To))
}

func (h auditHost) HostUUID(ctx context.Context) (string, error) {
	libvirt, err := h.vms.Inventory(conf.Service{VM: &conf.VM{}})
	if err != nil {
		return "", err
	}
	return libvirt.HostUUID(ctx)
}

func (auditHost) MixedNetworks(ctx context.Context, self string, others []string) []string {
	return audit.MixedNetworks(ctx, self, others)
}

func (auditHost) BootConflicts() cluster.BootConflicts {
	return ringrules.BootConflicts(os.DirFS("/"))
}

func (h auditHost) RunsGuests(ctx context.Context) (bool, error) {
	vms, err := h.vms.List(ctx)
	return slices.ContainsFunc(vms, func(vm cluster.VM) bool { return vm.Running }), err
}

// listenCommand stands in for the target's QEMU in the test of a direct path. Other nodes run it over SSH.
func listenCommand(p *paths, stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: hypervisor.ListenCommand, Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			if os.Geteuid() != 0 {
				return errors.New("only root can read the settings of QEMU")
			}
			_ = os.WriteFile("/proc/self/comm", []byte("cmand-listen"), 0) // so that `pidof cmand` finds only the daemon
			return hypervisor.ServeDirectPath(c.Context, os.Stdin, stdout, func() bool { return mayMigrate(c.Context, p.socket) })
		},
	}
}

// mayMigrate reports whether the cluster may be migrating a VM.
func mayMigrate(ctx context.Context, socket string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	idle := false
	err := wire.New(socket).Watch(ctx, func(ev wire.Event) error {
		idle = len(ev.Migrations) == 0
		return io.EOF
	})
	return !idle && !wire.Absent(err)
}

// routesCommand tests the routes on its standard input, and prints one line for each target that fails. ccs runs it
// on a host that is not a member yet, and on its peers.
func routesCommand(stdout io.Writer) *cli.Command {
	return &cli.Command{
		Name: audit.RoutesCommand, Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			var routes []audit.Route
			if err := json.NewDecoder(os.Stdin).Decode(&routes); err != nil {
				return err
			}
			for _, text := range slices.Sorted(maps.Values(audit.TryRoutes(c.Context, routes, auditHost{dialer: new(ssh.Dialer)}.TryRoute))) {
				fmt.Fprintln(stdout, text)
			}
			return nil
		},
	}
}

// loadSoftdog gives the node the watchdog device on which its fencing relies. An entry in modules-load.d is not
// enough, because systemd skips a module that the distribution has blacklisted, as Ubuntu has softdog.
func (b *beginning) loadSoftdog(ctx context.Context) {
	if b.watchdog != setup.WatchdogDevice || exists(b.watchdog) || !b.conf.ReliesOnWatchdog(*b.me) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := setup.LoadSoftdog(ctx, ""); err != nil {
		b.log.Warn("fence_watchdog cannot fence this node", "err", err)
	}
}
