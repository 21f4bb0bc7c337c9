// Package app assembles cmand: its command line, this node's identity, key and log, the
// integration with systemd, and the drivers that package daemon works with.
package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/host/corosync"

	"github.com/urfave/cli/v2"
)

// version is set by the linker.
var version = "unreleased"

// paths are cmand's files and folders.
type paths struct{ config, socket, runDir, stateDir, logDir, watchdog string }

// Run executes a cmand command line and returns the exit status.
func Run(args []string, stdout, stderr io.Writer) int {
	var p paths
	said := stderr // where the last error goes
	app := &cli.App{
		Name: "cmand", Usage: "cluster membership, fencing and service manager", Version: version + ", " + stateOfRelease,
		Description: "Normally started by systemd. See cmand(8). Examples:\n\nsystemctl enable --now cmand\ncmand doctor",
		Writer:      stdout, ErrWriter: stderr, HideHelpCommand: true,
		ExitErrHandler: func(*cli.Context, error) {},
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "read cluster.conf from `FILE`", Value: "/etc/cluster/cluster.conf", Destination: &p.config},
			&cli.StringFlag{Name: "socket", Usage: "listen for commands on the socket `FILE`", Value: wire.Socket, Destination: &p.socket},
			&cli.StringFlag{Name: "run-dir", Usage: "keep corosync's files in `DIR`", Value: "/run/cluster", Destination: &p.runDir},
			&cli.StringFlag{Name: "state-dir", Usage: "store persistent state and VM definitions in `DIR`", Value: "/var/lib/cmand", Destination: &p.stateDir},
			&cli.StringFlag{Name: "log-dir", Usage: "write rgmanager.log and fenced.log in `DIR`", Value: "/var/log/cluster", Destination: &p.logDir},
			&cli.StringFlag{Name: "watchdog", Usage: "reset a hung node with the watchdog device `FILE`; empty disables it", Value: "/dev/watchdog", Destination: &p.watchdog},
		},
		Commands: []*cli.Command{reloadCommand(&p, stdout), simulateCommand(stdout, stderr), doctorCommand(&p, stdout), recordCommand(&p, stdout), arbiterSetupCommand(&p, stdout),
			reportCommand(&p, stdout, stderr), storageCommand(&p, stdout), watchdogCommand(stderr), qdiskdCommand(&p, stdout, stderr), probeCommand(&p, stdout), relayCommand(stdout)},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usageError{fmt.Errorf("unexpected argument %q", c.Args().First())}
			}
			ignoreSignals()
			debug.SetGCPercent(50) // it rests most of the time: memory matters more
			sink := openLog(stderr)
			said = sink
			logs := openRHCSLog(sink, p.logDir, syslogSocket)
			defer logs.flush(flushTime)
			err := serve(p, logs)
			if err != nil {
				notify(status(err.Error()))
			}
			return err
		},
	}
	err := app.Run(args)
	if code, ok := errors.AsType[exitCode](err); ok {
		return int(code)
	}
	if err != nil && err != errFound {
		fmt.Fprintf(said, "cmand: %v\n", err)
	}
	if sink, ok := said.(*sink); ok {
		sink.flush(flushTime)
	}
	return exitStatus(err)
}

// usageError is a mistake in the command line.
type usageError struct{ error }

// configError is a mistake in cluster.conf, or in the key of the ring.
type configError struct{ error }

// exitStatus is what a program ends with after err (sysexits.h): 78 where it is of
// no use to try again. It is never 2, with which Go ends a program that crashes:
// systemd restarts cmand unless it was told that in vain (RestartPreventExitStatus).
func exitStatus(err error) int {
	const usage, config = 64, 78
	switch {
	case err == nil:
		return 0
	case errors.As(err, new(usageError)):
		return usage
	case errors.As(err, new(configError)), errors.As(err, new(*corosync.AlreadyRunningError)),
		errors.As(err, new(*replica.ReleaseError)), errors.Is(err, exec.ErrNotFound):
		return config
	}
	return 1
}

// ignoreSignals keeps this process running when its log has lost its reader, or its
// terminal hangs up. What it starts has SIGPIPE as every program, but no hang-up
// either: one that is sent to the whole unit must not end corosync.
func ignoreSignals() {
	signal.Ignore(syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // discarded
}

const (
	// endTime bounds what is left to do once the loop has ended, or the start was
	// given up.
	endTime = 18 * time.Second
	// destroyTime is the same when the daemon ends without having been told to: the
	// machines are destroyed first.
	destroyTime = 2 * time.Minute
	// hungTime is how long the loop may not answer in a cmand that was told to end.
	hungTime = 20 * time.Second
)

// serve runs the daemon until it is told to end. A first signal lets it leave in
// good order, a second one ends it at once and leaves its machines alone, and so
// does a first one when systemd restarts cmand: the next one takes them over. If
// something hangs, the process still ends, as after a second signal, and logs
// that.
func serve(p paths, logs *rhcsLog) error {
	log := logs.logger()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(signals)
	starting, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	running, kill := context.WithCancel(context.Background())
	defer kill()
	joining, joined := context.WithCancel(starting)
	defer joined()
	notify(status("Joining the cluster"))
	go extendStart(joining)

	begun, ended := make(chan *node, 1), make(chan error, 1)
	go func() {
		n, err := start(starting, p, logs)
		if err == nil {
			begun <- n
			err = n.run(running)
		}
		ended <- err
	}()
	e := ending{paths: p, log: log, running: running, giveUp: giveUp, kill: kill, purposes: make(chan purpose, 1)}
	for {
		select {
		case n := <-begun:
			joined()
			go report(running, n.daemon.Status)
			e.started(n)
		case s := <-signals:
			e.signalled(s)
		case why := <-e.purposes:
			e.end(why)
		case <-e.hung:
			log.Error("the event loop is not responding to the shutdown request; exiting without leaving the cluster cleanly", "for", hungTime)
			kill()
			e.hung, e.late = nil, time.After(time.Second)
		case <-e.over:
			if e.over = nil; e.told > 0 {
				e.late = time.After(endTime)
			} else {
				e.late = time.After(destroyTime)
			}
		case <-e.late:
			return errors.New("shutdown is incomplete because a component is not responding: " +
				"if VMs run on this node, the watchdog stays armed and the other nodes fence this node unless cmand is restarted")
		case err := <-ended:
			return e.result(err)
		}
	}
}

// ending is how far cmand is on the way to its end.
type ending struct {
	paths
	log     *slog.Logger
	running context.Context // until the daemon is killed
	giveUp  func()          // the start
	kill    func()          // the daemon, not the machines

	node       *node // nil: it is still starting
	told       int   // signals
	purposes   chan purpose
	late, hung <-chan time.Time
	over       <-chan struct{} // the loop has ended
}

func (e *ending) started(n *node) {
	e.node, e.over, e.late = n, n.daemon.Stopped(), nil
	if e.told > 0 {
		go e.ask(n)
	}
}

func (e *ending) signalled(s os.Signal) {
	e.told++
	switch {
	case e.node == nil && e.told == 1:
		e.log.Info("shutdown requested during startup", "signal", s)
		e.giveUp()
		e.late = time.After(endTime)
	case e.told == 1:
		go e.ask(e.node)
	default:
		e.kill()
		e.late = time.After(endTime)
	}
}

// ask learns from systemd what cmand is to end for, and for a restart whether the
// next one could start.
func (e *ending) ask(n *node) {
	why, err := askPurpose(e.running)
	if err != nil {
		e.log.Warn("cannot determine whether systemd requested a stop or restart; stopping services", "err", err)
	}
	if why == toRestart {
		if err := mayFollow(e.running, e.paths, n.daemon.Spoken(e.running), e.log); err != nil {
			e.log.Error("restart requested, but the new cmand would fail to start; stopping services", "err", err)
			why = toStop
		}
	}
	e.purposes <- why
}

func (e *ending) end(why purpose) {
	switch why {
	case toRestart:
		e.log.Info("cmand is restarting; services keep running")
		e.kill()
		e.late = time.After(endTime)
		return
	case toShutDown:
		e.node.daemon.Shutdown()
	default:
		e.node.daemon.Leave()
		go e.node.watchForShutdown(e.running)
	}
	e.hung = e.node.hung()
}

// result is cmand's own, from that of its node.
func (e *ending) result(err error) error {
	switch {
	case errors.Is(err, daemon.ErrLeft):
		e.log.Info("Exiting")
		return nil
	case e.node == nil && e.told > 0:
		e.log.Info("Exiting", "before", err)
		return nil
	}
	return err
}
