package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/conf"

	"github.com/urfave/cli/v2"
)

const (
	// deviceTime is after how long without a sign the watchdog device resets
	// this node, before its driver rounds.
	deviceTime = 10 * time.Second
	// watchdogTime bounds what the watchdog process is asked for.
	watchdogTime = 20 * time.Second
)

// watchdogProcess is package watchdog as the daemon wants it: a process that ends this
// node's machines when it is not fed.
type watchdogProcess struct {
	*watchdog.Client
	*watchdog.Processes
	device   string
	services string // the folder of their journals
	log      *slog.Logger

	disarmedFile string
	sending      sync.Mutex // guards config and orders the requests
	config       watchdog.Config

	mu       sync.Mutex
	machines []string       // as sent to the process last
	armed    watchdog.Armed // and what it answered
	said     bool           // to the log
}

func watchdogSocket(p paths) string { return filepath.Join(p.runDir, "watchdog.sock") }

// openWatchdog takes over the watchdog process that another cmand of this node
// left, or starts one. A cluster of one node has no quorum to lose: it gets
// none (nil), and one that was left is ended.
func openWatchdog(ctx context.Context, p paths, c *conf.Config, log *slog.Logger) (*watchdogProcess, error) {
	ctx, cancel := context.WithTimeout(ctx, watchdogTime)
	defer cancel()
	o := watchdog.ClientOptions{Socket: watchdogSocket(p), Log: log.Info, Warn: log.Warn}
	if len(c.Nodes) == 1 {
		old, err := watchdog.Dial(ctx, o)
		if err != nil {
			return nil, nil // there is none
		}
		return nil, old.Disarm(ctx)
	}
	o.Path, o.Args = "/proc/self/exe", []string{"cmand", "watchdog", o.Socket} // the same release, even if it was replaced
	client, err := watchdog.Dial(ctx, o)
	if err != nil {
		return nil, err
	}
	g := &watchdogProcess{Client: client, Processes: &watchdog.Processes{}, device: p.watchdog, services: servicesDir(p), disarmedFile: disarmedFile(p), log: log}
	if err = g.configure(ctx, c); err == nil && !g.armed.Services { // an earlier release's, which knows machines alone
		if err = g.Disarm(ctx); err != nil {
			return nil, err
		}
		if g.Client, err = watchdog.Dial(ctx, o); err != nil {
			return nil, err
		}
		err = g.configure(ctx, c)
	}
	if err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

// Running returns the pids of the machines that run; the error says that there may
// be more, or which services may run.
func (g *watchdogProcess) Running(machines []string) ([]int, error) {
	pids, err := g.Processes.Running(machines)
	services, serr := watchdog.Services(g.services)
	if len(services) > 0 {
		serr = errors.Join(serr, fmt.Errorf("%s may still be running", strings.Join(services, ", ")))
	}
	return pids, errors.Join(err, serr)
}

// configure tells the process which VMs the cluster manages, and the log what is
// behind it. A nil one has nothing to tell.
func (g *watchdogProcess) configure(ctx context.Context, c *conf.Config) error {
	if g == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, watchdogTime)
	defer cancel()
	machines := daemon.Machines(c)
	armed, err := g.send(ctx, &watchdog.Config{
		VMs: machines, Services: g.services, Timeout: c.InquorateTimeout, Device: g.device, DeviceTimeout: deviceTime,
	})
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.said || g.armed != armed {
		g.log.Info("the watchdog process kills the local VMs if this node loses quorum", "inquorate_timeout", c.InquorateTimeout,
			"device", armed.Device, "device_timeout", armed.DeviceTimeout)
	}
	g.machines, g.armed, g.said = machines, armed, true
	return nil
}

// armedTime is after how long unfed hardware resets this host; 0: there is none.
func (g *watchdogProcess) armedTime() time.Duration {
	if g == nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.armed.DeviceTimeout
}

// idle reports whether it is known that no managed VM runs here. Where
// there is none the answer does not matter.
func (g *watchdogProcess) idle() bool {
	if g == nil {
		return true
	}
	g.mu.Lock()
	machines := g.machines
	g.mu.Unlock()
	pids, err := g.Running(machines)
	if err != nil || len(pids) > 0 {
		g.log.Error("VMs or services may still be running on this node; the watchdog stays armed", "pids", pids, "err", err)
	}
	return err == nil && len(pids) == 0
}

// leave ends the process when cmand has done what was to be done: it left in
// order, or nothing runs here. Else the process keeps running and ends the VMs in
// time.
func (g *watchdogProcess) leave(ctx context.Context, inOrder bool) {
	if g == nil {
		return
	}
	defer g.Close()
	if !inOrder && !g.idle() {
		return
	}
	if err := g.Disarm(ctx); err != nil {
		g.log.Error("cannot stop the watchdog process", "err", err)
	}
}

// watchdogCommand is the process: only cmand starts it. It has a name
// of its own, so that pidof cmand finds the daemon alone.
func watchdogCommand(stderr io.Writer) *cli.Command {
	return &cli.Command{
		Name: "watchdog", Hidden: true, HideHelpCommand: true,
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return usageError{fmt.Errorf("watchdog: expected a socket path")}
			}
			ignoreSignals()
			sink := openLog(stderr)
			defer sink.flush(flushTime)
			log := sink.logger()
			err := errors.Join(watchdog.Harden(), raiseWatchdogPriority(), os.WriteFile("/proc/self/comm", []byte("cmand-watchdog"), 0))
			if err != nil {
				log.Warn("cannot fully protect the watchdog process; memory or CPU pressure could delay self-fencing", "err", err)
			}
			return watchdog.Serve(context.Background(), watchdog.Options{Socket: c.Args().First(), Log: log.Info, Warn: log.Warn})
		},
	}
}
