package app

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/host/reboot"
)

func rebooter(p paths) reboot.Host {
	for _, path := range []*string{&p.config, &p.runDir, &p.logDir} {
		if abs, err := filepath.Abs(*path); err == nil { // the runner has another working directory
			*path = abs
		}
	}
	return reboot.Host{HookDir: filepath.Join(filepath.Dir(p.config), "upgrade.d"), RunDir: p.runDir, LogFile: filepath.Join(p.logDir, "upgrade.log"),
		// /proc/self/exe runs this release, even if an upgrade has replaced the program file.
		Runner: []string{"/proc/self/exe", "--config", p.config, "--run-dir", p.runDir, "--log-dir", p.logDir, "upgrade-hooks"}}
}

// hooksCommand is the process that runs the upgrade hooks and outlives a restart of cmand.
func hooksCommand(p *paths) *cli.Command {
	return &cli.Command{
		Name: "upgrade-hooks", Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			if c.NArg() != 2 {
				return usageError{errors.New("upgrade-hooks is internal; use clusvcadm --reboot")}
			}
			// The name differs from the daemon's, so that `pidof cmand` finds only the daemon.
			_ = os.WriteFile("/proc/self/comm", []byte("cmand-hooks"), 0)
			return rebooter(*p).Serve(c.Context, c.Args().Get(0), c.Args().Get(1))
		},
	}
}
