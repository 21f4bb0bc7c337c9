package app

import (
	"context"
	"os"
	"path/filepath"

	"fangnetz/internal/host/watchdog"
)

// disarmedFile returns the path of a file that exists while maintenance mode has disarmed this node's
// watchdog. A restarted cmand needs to know the mode before it has quorum. A reboot removes the file.
// Losing the file is harmless, because a reboot also stops this node's services.
func disarmedFile(p paths) string { return filepath.Join(p.runDir, "maintenance") }

func isDisarmed(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// setDisarmed disarms or rearms the watchdog, and waits until the watchdog process has confirmed the change.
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

// send sends a configuration to the watchdog process, with the timeout suspended if maintenance mode has
// disarmed the watchdog. If `next` is nil, it repeats the last configuration.
func (g *watchdogProcess) send(ctx context.Context, next *watchdog.Config) (watchdog.Armed, error) {
	g.sending.Lock()
	defer g.sending.Unlock()
	if next != nil {
		g.config = *next
	}
	return g.Configure(ctx, g.effective())
}

// current returns the configuration that the watchdog process has.
func (g *watchdogProcess) current() watchdog.Config {
	g.sending.Lock()
	defer g.sending.Unlock()
	return g.effective()
}

// effective applies maintenance mode to the last configuration. The caller holds g.sending.
func (g *watchdogProcess) effective() watchdog.Config {
	c := g.config
	if isDisarmed(g.disarmedFile) {
		// A watchdog process from the previous release ignores Suspended. Clearing VMs and Services leaves it
		// nothing to kill.
		c.Suspended, c.VMs, c.Services = true, nil, ""
	}
	return c
}
