package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/host/arbiter"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/damage"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/qdiskd"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/sys/atomicfile"
)

// stopTime is the timeout for stopping the watchdog process and corosync.
const stopTime = 15 * time.Second

// node holds all components of a running cmand.
type node struct {
	daemon  *daemon.Daemon
	channel channel
	paths
	host     *hypervisor.Host
	damage   *damage.Reports
	watchdog *watchdogProcess // nil in a single-node cluster
	qdisk    *qdiskd.Supervisor
	arbiter  arbiter.Supervisor
	listener net.Listener
	admins   atomic.Pointer[string] // <cman admin_group> of the active configuration
	log      *slog.Logger
}

// hostBoot returns an ID that changes with each boot of the host. It includes the start time of PID 1, so it
// also changes for a container that shares its kernel.
func hostBoot() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", err
	}
	init, err := os.ReadFile("/proc/1/stat") // see proc(5) for the format
	if err != nil {
		return "", err
	}
	const starttime = 22
	_, rest, _ := strings.Cut(string(init), ") ")
	fields := strings.Fields(rest)
	if len(fields) < starttime-2 {
		return "", fmt.Errorf("/proc/1/stat has %d fields", len(fields)+2)
	}
	return strings.TrimSpace(string(id)) + "-" + fields[starttime-3], nil
}

// exists reports whether a file exists. It returns true if Stat fails for any reason other than a missing
// file, so that the code that reads the file reports the error.
func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, os.ErrNotExist)
}

func removeIfExists(file string) error {
	if err := os.Remove(file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// expectedVotes is the path of the file that stores the value set by cman_tool expected since the last boot.
// A restart of cmand must not reset that value.
type expectedVotes string

func (f expectedVotes) read() int {
	text, err := os.ReadFile(string(f))
	if err != nil {
		return 0 // no value was set
	}
	n, _ := strconv.Atoi(strings.TrimSpace(string(text))) // invalid content counts as no value
	return n
}

func (f expectedVotes) write(n int) error {
	if n == 0 {
		return removeIfExists(string(f))
	}
	return atomicfile.WriteFile(string(f), fmt.Appendln(nil, n), 0o644)
}

// channel extends the daemon's corosync interfaces with the methods that only this package uses.
type channel interface {
	daemon.Channel
	daemon.Quorum
	Reload(ctx context.Context, s corosync.RingConfig) error
	// NeedsRestart describes the changes in s that cannot take effect without a restart.
	NeedsRestart(ctx context.Context, s corosync.RingConfig) []string
	Close(ctx context.Context) error
}

// run serves the control socket and runs the daemon. When the daemon exits, run leaves the cluster cleanly,
// unless cmand restarts, ctx was canceled, or the shutdown timed out while a VM or service may still be running here.
func (n *node) run(ctx context.Context) error {
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() {
		served <- (&server.Server{Backend: n.daemon, Log: n.log, AdminGroup: func() string { return *n.admins.Load() }}).Serve(serving, n.listener)
	}()
	go storage.AttachLate(serving, storage.Local, filepath.Join(n.paths.runDir, "attached"), n.log)
	go managerOf(n.paths).showStarted()
	err := explainReplaced(n.paths, n.daemon.Run(ctx))
	stop()
	n.host.Close()
	if errors.Is(err, local.ErrRestart) {
		n.handOver()
		return nil
	}
	if ctx.Err() != nil {
		// cmand was told to exit at once, for example by a second signal. corosync and the watchdog process
		// keep running, and the other nodes fence this node unless cmand is restarted.
		return nil
	}
	left := errors.Is(err, local.ErrLeft)
	if errors.Is(err, local.ErrOverdue) && !n.watchdog.idle() {
		// As after a second signal, corosync and the watchdog process keep running.
		return fmt.Errorf("%w: the other nodes fence this node unless cmand is restarted", err)
	}
	go queueManagerJob("stop")
	n.leaveGuard(left && n.daemon.MayDisarm())
	n.log.Info("Disconnecting from CMAN")
	if derr := n.disconnect(); derr != nil {
		n.log.Error("cannot leave the cluster cleanly", "err", derr)
	}
	if serr := <-served; serr != nil && !errors.Is(serr, net.ErrClosed) {
		n.log.Error("the control socket failed", "err", serr)
	}
	return err
}

// hung returns a channel that receives a value once the event loop has been unresponsive for hungTime.
func (n *node) hung() <-chan time.Time {
	ch := make(chan time.Time, 1)
	go func() {
		for n.daemon.Turns(hungTime) {
			time.Sleep(time.Second)
		}
		select {
		case <-n.daemon.Stopped():
		default:
			ch <- time.Now()
		}
	}()
	return ch
}

func (n *node) leaveGuard(permitted bool) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime/2)
	defer cancel()
	n.watchdog.leave(ctx, permitted)
}

// disconnect leaves the corosync membership and stops corosync.
func (n *node) disconnect() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	err := n.channel.Close(ctx)
	if ring, ok := n.channel.(*corosync.Corosync); ok {
		err = errors.Join(err, n.qdisk.Stop(), ring.Stop(ctx))
		n.arbiter.Configure(nil)
		return err
	}
	// corosync still runs if the cluster has shrunk to one node. Stop it, or a later, larger cluster would
	// reuse it with its old key and votes.
	return errors.Join(err, corosync.StopRunning(ctx, n.runDir))
}
