package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/arbiter"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/host/qdiskd"
	"fangnetz/internal/sys/atomicfile"
)

// stopTime bounds the end of the watchdog process and of corosync.
const stopTime = 15 * time.Second

// node is everything that one cmand consists of.
type node struct {
	daemon   *daemon.Daemon
	channel  channel
	runDir   string
	host     *hypervisor.Host
	watchdog *watchdogProcess // nil: none
	qdisk    *qdiskd.Supervisor
	arbiter  arbiter.Supervisor
	listener net.Listener
	admins   atomic.Pointer[string] // <cman admin_group> of the configuration in force
	log      *slog.Logger
}

// hostBoot is a text that differs each time the host is booted, also one that
// shares its kernel with others.
func hostBoot() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", err
	}
	init, err := os.ReadFile("/proc/1/stat") // proc(5)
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

// exists is true of a file that cannot be looked at, too: who reads it learns why.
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

// expectedVotes is the file that holds what cman_tool expected has said since the
// host was booted: a restarted cmand must not reset it.
type expectedVotes string

func (f expectedVotes) read() int {
	text, err := os.ReadFile(string(f))
	if err != nil {
		return 0 // nothing was said
	}
	n, _ := strconv.Atoi(strings.TrimSpace(string(text))) // 0: not written by cmand
	return n
}

func (f expectedVotes) write(n int) error {
	if n == 0 {
		return removeIfExists(string(f))
	}
	return atomicfile.WriteFile(string(f), fmt.Appendln(nil, n), 0o644)
}

// channel is what cmand needs of package corosync beyond the daemon's needs.
type channel interface {
	daemon.Channel
	daemon.Quorum
	Reload(ctx context.Context, s corosync.RingConfig) error
	// NeedsRestart says what of the settings cannot be followed without a restart.
	NeedsRestart(ctx context.Context, s corosync.RingConfig) []string
	Close(ctx context.Context) error
}

// run serves the socket and runs the daemon; at its end it leaves the ring
// in order.
func (n *node) run(ctx context.Context) error {
	serving, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() {
		served <- (&server.Server{Backend: n.daemon, Log: n.log, AdminGroup: func() string { return *n.admins.Load() }}).Serve(serving, n.listener)
	}()
	err := n.daemon.Run(ctx)
	stop()
	n.host.Close()
	if ctx.Err() != nil {
		return nil // second signal: corosync and the watchdog keep running, and the other nodes fence this one unless its cmand returns
	}
	left := errors.Is(err, daemon.ErrLeft)
	if errors.Is(err, daemon.ErrOverdue) && !n.watchdog.idle() {
		return fmt.Errorf("%w: the other nodes fence this node unless cmand is restarted", err) // as if told twice
	}
	n.leaveGuard(left)
	n.log.Info("Disconnecting from CMAN")
	if derr := n.disconnect(); derr != nil {
		n.log.Error("cannot leave the cluster cleanly", "err", derr)
	}
	if serr := <-served; serr != nil && !errors.Is(serr, net.ErrClosed) {
		n.log.Error("the control socket failed", "err", serr)
	}
	return err
}

// hung returns a channel that has something to say once the loop has not
// answered for hungTime.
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

func (n *node) leaveGuard(inOrder bool) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime/2)
	defer cancel()
	n.watchdog.leave(ctx, inOrder)
}

// disconnect leaves the ring and stops corosync.
func (n *node) disconnect() error {
	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	err := n.channel.Close(ctx)
	if ring, ok := n.channel.(*corosync.Corosync); ok {
		err = errors.Join(err, n.qdisk.Stop(), ring.Stop(ctx))
		n.arbiter.Configure(nil)
		return err
	}
	// A cluster that has shrunk to one node still has its corosync. A later, larger cluster would
	// take that over, with its old key and votes.
	return errors.Join(err, corosync.StopRunning(ctx, n.runDir))
}
