package app

import (
	"context"
	"os"
	"path/filepath"

	"fangnetz/internal/host/watchdog"
)

// disarmedFile exists while maintenance mode has disarmed this node. A restarted cmand needs
// it before it has quorum. A reboot removes it, and also ends the services that it protects.
func disarmedFile(p paths) string { return filepath.Join(p.runDir, "maintenance") }

func isDisarmed(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// setDisarmed returns when the watchdog process has confirmed the change.
func (g *watchdogProcess) setDisarmed(disarmed bool) error {
	var err error
	if disarmed {
		err = os.WriteFile(g.disarmedFile, nil, 0o644)
	} else {
		err = removeIfExists(g.disarmedFile)
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), watchdogTime)
	defer cancel()
	_, err = g.send(ctx, nil)
	return err
}

// send configures the watchdog process for the current mode. nil repeats the last configuration.
func (g *watchdogProcess) send(ctx context.Context, next *watchdog.Config) (watchdog.Armed, error) {
	g.sending.Lock()
	defer g.sending.Unlock()
	if next != nil {
		g.config = *next
	}
	c := g.config
	if isDisarmed(g.disarmedFile) {
		// A process that the previous release started ignores Suspended, but obeys empty lists.
		c.Suspended, c.VMs, c.Services = true, nil, ""
	}
	return g.Configure(ctx, c)
}
