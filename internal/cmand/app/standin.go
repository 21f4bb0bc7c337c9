package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// The stand-in is the process that feeds the watchdog between the exit of a restarting cmand and the start of
// the next one. local.StandIn makes its decisions.

// standInTime is the timeout for starting or stopping the stand-in.
const standInTime = 4 * time.Second

// standInFormat is the version of the format of standInOrder.
const standInFormat = 1

// standInOrder is what cmand hands over to the stand-in.
type standInOrder struct {
	Format   int
	Config   string // the active cluster.conf
	Watchdog watchdog.Config
	StandIn  local.StandIn
}

// standInFile returns the path of the order. The file exists while cmand restarts.
func standInFile(p paths) string { return filepath.Join(p.runDir, "standin.json") }

// standInDaemon keeps its log in the run directory, because the system disk may hang.
func standInDaemon(p paths) proc.Daemon {
	return proc.Daemon{Name: "the stand-in", LockFile: filepath.Join(p.runDir, "standin.lock"), LogFile: filepath.Join(p.runDir, "standin.log")}
}

// startStandIn starts the stand-in, and waits until it controls the watchdog process.
func startStandIn(p paths, order standInOrder) error {
	text, err := json.Marshal(order)
	if err == nil {
		err = atomicfile.WriteFile(standInFile(p), text, 0o600)
	}
	if err != nil {
		return err
	}
	d := standInDaemon(p)
	// /proc/self/exe runs this release, even if an upgrade has replaced the program file.
	child, err := d.Start([]string{"/proc/self/exe", "--run-dir", p.runDir, "standin"})
	ctx, cancel := context.WithTimeout(context.Background(), standInTime)
	defer cancel()
	for err == nil {
		if pid, _ := d.PID(); pid != 0 {
			return nil
		}
		if wait.Sleep(ctx, 20*time.Millisecond) != nil {
			err = errors.Join(fmt.Errorf("the stand-in did not start: %s", child.LastLogLine("")), child.Stop(ctx))
		}
	}
	return errors.Join(err, removeIfExists(standInFile(p)))
}

// stopStandIn ends the stand-in of the previous cmand, if there is one.
func stopStandIn(ctx context.Context, p paths) error {
	ctx, cancel := context.WithTimeout(ctx, standInTime)
	defer cancel()
	return errors.Join(standInDaemon(p).Stop(ctx), removeIfExists(standInFile(p)))
}

// standInCommand returns the hidden subcommand that runs the stand-in, which only cmand starts.
func standInCommand(p *paths, stderr io.Writer) *cli.Command {
	return &cli.Command{
		Name: "standin", Hidden: true, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			sink := openLog(stderr)
			defer sink.flush(flushTime)
			log := sink.logger()
			// The name differs from the daemon's, so that `pidof cmand` finds only the daemon.
			if err := errors.Join(watchdog.Harden(), raiseWatchdogPriority(), os.WriteFile("/proc/self/comm", []byte("cmand-standin"), 0)); err != nil {
				log.Warn("cannot fully protect the stand-in; memory or CPU pressure could delay it", "err", err)
			}
			ctx, stop := signal.NotifyContext(c.Context, syscall.SIGTERM)
			defer stop()
			return runStandIn(ctx, *p, log)
		},
	}
}

func runStandIn(ctx context.Context, p paths, log *slog.Logger) error {
	var order standInOrder
	text, err := os.ReadFile(standInFile(p))
	if err == nil {
		err = json.Unmarshal(text, &order)
	}
	if err != nil {
		return err
	}
	defer os.Remove(standInFile(p))
	c, _, err := usable(standInFile(p), []byte(order.Config))
	if err != nil {
		return err
	}
	s := &standIn{rules: order.StandIn}
	s.rules.Begin(time.Now(), c)
	dog, err := watchdog.Dial(ctx, watchdog.ClientOptions{Socket: watchdogSocket(p), Path: "/proc/self/exe", Args: watchdogArgs(p), Log: log.Info, Warn: log.Warn})
	if err != nil {
		return err
	}
	defer dog.Close()
	if _, err := dog.Configure(ctx, order.Watchdog); err != nil {
		return err
	}
	if err := standInDaemon(p).Lock(); err != nil {
		return err
	}
	var nodes []corosync.Node
	for _, n := range c.Nodes {
		nodes = append(nodes, corosync.Node{ID: n.ID})
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() { end(s.observe(ctx, nodes)) }()
	log.Info("feeding the watchdog until cmand has restarted", "for", order.StandIn.For.Round(time.Second))
	log.Info("the stand-in ends", "reason", s.feed(ctx, dog))
	return nil
}

// standIn connects local.StandIn with corosync and the watchdog process.
type standIn struct {
	mu    sync.Mutex
	rules local.StandIn
}

// observe reports what corosync delivers, until that fails. It blocks while corosync hangs.
func (s *standIn) observe(ctx context.Context, nodes []corosync.Node) error {
	observer, err := corosync.Observe(func(ring cluster.RingID, online cluster.NodeIDs) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.rules.Enter(ring, online)
	})
	if err != nil {
		return err
	}
	defer observer.Close()
	for {
		quorate, err := observer.Echo(ctx, nodes)
		if err != nil {
			return fmt.Errorf("lost the connection to corosync: %w", err)
		}
		s.mu.Lock()
		s.rules.Received(time.Now(), quorate)
		s.mu.Unlock()
		if err := wait.Sleep(ctx, wait.Aligned(timing.Feed)); err != nil {
			return err
		}
	}
}

// feed feeds the watchdog whenever the rules allow it, and returns why it has ended.
func (s *standIn) feed(ctx context.Context, dog *watchdog.Client) string {
	for {
		s.mu.Lock()
		feeds, ended := s.rules.Feeds(time.Now()), s.rules.Ended(time.Now())
		s.mu.Unlock()
		if feeds {
			dog.Feed()
		}
		if ended != "" {
			return ended
		}
		if wait.Sleep(ctx, timing.Feed/4) != nil {
			return context.Cause(ctx).Error()
		}
	}
}

// handOver passes the watchdog process to a stand-in, after the daemon has ended for a restart.
func (n *node) handOver() {
	rules, config, announced := n.daemon.StandIn()
	if !announced || n.watchdog == nil {
		return
	}
	n.watchdog.Close()
	order := standInOrder{Format: standInFormat, Config: config, Watchdog: n.watchdog.current(), StandIn: rules}
	if err := startStandIn(n.paths, order); err != nil {
		n.log.Error("nothing feeds the watchdog until cmand has restarted", "within", order.Watchdog.Timeout/2, "err", err)
	}
}

// acrossRestart repeats a request that has failed while cmand restarts. It is meant for DRBD's fence-peer handler,
// after whose failure I/O stays suspended.
func acrossRestart(ctx context.Context, p paths, request func() error) error {
	ctx, cancel := context.WithTimeout(ctx, rgmanager.RestartTime)
	defer cancel()
	for {
		restarted := exists(standInFile(p))
		err := request()
		if err == nil || errors.As(err, new(exitCode)) || errors.As(err, new(usageError)) {
			return err
		}
		// The pause also lets a cmand that has just ended start its stand-in.
		if wait.Sleep(ctx, time.Second) != nil || !restarted && !exists(standInFile(p)) {
			return err
		}
	}
}
