// Package app is the main program of cmand. It parses the command line, finds this node in cluster.conf, sets
// up the corosync key, logging and the systemd integration, and connects the drivers to package daemon. It
// also implements the subcommands, such as cmand doctor.
package app

import (
	"cmp"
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

	"github.com/urfave/cli/v2"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/simulate"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/getopt"
	"fangnetz/internal/sys/proc"
)

// version is set by the linker.
var version = "unreleased"

// paths holds the locations of cmand's files and directories.
type paths struct{ config, socket, runDir, stateDir, logDir, watchdog string }

// Run executes a cmand command line and returns the exit status.
func Run(args []string, unchecked, stderr io.Writer) int {
	stdout := getopt.Checked(unchecked) // the commands that always change something do not use it
	var p paths
	output := stderr // destination of the final error message
	app := &cli.App{
		Name: "cmand", Usage: "cluster membership, fencing and service manager", Version: version + ", " + stateOfRelease,
		Description: "Normally started by systemd. See cmand(8). Examples:\n\nsystemctl enable --now cmand\ncmand doctor",
		Writer:      stdout, ErrWriter: stderr, HideHelpCommand: true,
		ExitErrHandler: func(*cli.Context, error) {},
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "read cluster.conf from `FILE`", Value: "/etc/cluster/cluster.conf", Destination: &p.config},
			&cli.StringFlag{Name: "socket", Usage: "listen for commands on the socket `FILE`", Value: wire.Socket, Destination: &p.socket},
			&cli.StringFlag{Name: "run-dir", Usage: "keep corosync's files in `DIR`", Value: "/run/cluster", Destination: &p.runDir},
			&cli.StringFlag{Name: "state-dir", Usage: "store persistent state and VM definitions in `DIR`", Value: cluster.StateDir, Destination: &p.stateDir},
			&cli.StringFlag{Name: "log-dir", Usage: "write rgmanager.log and fenced.log in `DIR`", Value: "/var/log/cluster", Destination: &p.logDir},
			&cli.StringFlag{Name: "watchdog", Usage: "reset a hung node with the watchdog device `FILE`; empty disables it", Value: "/dev/watchdog", Destination: &p.watchdog},
		},
		Commands: []*cli.Command{reloadCommand(&p, unchecked), simulate.Command(stdout, stderr, misused), doctorCommand(&p, stdout), recordCommand(&p, stdout), arbiterSetupCommand(&p, unchecked),
			reportCommand(&p, stdout, stderr), storageCommand(&p, stdout), watchdogCommand(stderr), standInCommand(&p, stderr), qdiskdCommand(&p, stdout, stderr), probeCommand(&p, stdout), relayCommand(unchecked),
			hooksCommand(&p), managerCommand(&p, stderr), backupCommand(&p), guardCommand(&p, unchecked), listenCommand(&p, stdout), routesCommand(stdout), redfishCommand(stdout)},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usageError{fmt.Errorf("unexpected argument %q", c.Args().First())}
			}
			ignoreSignals()
			debug.SetGCPercent(50) // cmand is mostly idle, so memory matters more than CPU time
			sink := openLog(stderr)
			output = sink
			logs := openRHCSLog(sink, p.logDir, syslogSocket)
			defer logs.flush(flushTime)
			if err := proc.ExemptSelfFromOOM(); err != nil {
				logs.logger().Info("cannot exempt cmand and corosync from the OOM killer", "err", err)
			}
			// A cmand that waits for swap misses its heartbeats, and its healthy node is fenced.
			if err := proc.LockMemory(); err != nil {
				logs.logger().Info("cmand can be swapped out", "err", err)
			}
			err := serve(p, logs)
			if err != nil {
				notify(status(err.Error()))
			}
			return err
		},
	}
	err := cmp.Or(app.Run(args), getopt.Lost(stdout))
	if code, ok := errors.AsType[exitCode](err); ok {
		return int(code)
	}
	if err != nil && err != errFound {
		fmt.Fprintf(output, "cmand: %v\n", err)
	}
	if sink, ok := output.(*sink); ok {
		sink.flush(flushTime)
	}
	return exitStatus(err)
}

// usageError is a mistake in the command line.
type usageError struct{ error }

func misused(err error) error { return usageError{err} }

// configError is a mistake in cluster.conf or in the corosync authentication key.
type configError struct{ error }

// exitStatus returns the exit status for err (sysexits.h). Status 78 means that a restart would not help.
// systemd restarts cmand for every status that RestartPreventExitStatus does not list. Usage errors get 64
// instead of 2, because a Go program that crashes exits with 2, and a crash must lead to a restart.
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

// ignoreSignals keeps this process running when its log pipe is closed or its terminal hangs up. Child
// processes get the default handling of SIGPIPE, but also ignore SIGHUP: a SIGHUP that is sent to the whole
// unit must not terminate corosync.
func ignoreSignals() {
	signal.Ignore(syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // nothing reads this channel
}

const (
	// endTime is the timeout for the cleanup after the event loop has exited or startup was aborted.
	endTime = 18 * time.Second
	// destroyTime replaces endTime when the daemon exits without a signal, because the daemon then destroys
	// the VMs first.
	destroyTime = 2 * time.Minute
	// hungTime is how long the event loop may be unresponsive after a shutdown request.
	hungTime = 20 * time.Second
)

// serve runs the daemon until it exits or a signal stops it. The first signal makes the daemon leave the
// cluster cleanly. A second signal stops the daemon immediately and leaves the VMs running. During a
// systemd restart, the first signal announces the restart, and the next cmand takes over the VMs. If the
// shutdown hangs, serve logs the hang and returns as after a second signal.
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
			if e.over = nil; e.signals > 0 {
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

// ending tracks the progress of cmand's shutdown.
type ending struct {
	paths
	log     *slog.Logger
	running context.Context // canceled by calling `kill`
	giveUp  func()          // aborts startup
	kill    func()          // stops the daemon immediately and leaves the VMs running

	node       *node // nil during startup
	signals    int   // number of signals received
	purposes   chan purpose
	late, hung <-chan time.Time
	over       <-chan struct{} // closed when the event loop has exited
}

func (e *ending) started(n *node) {
	e.node, e.over, e.late = n, n.daemon.Stopped(), nil
	if e.signals > 0 {
		go e.ask(n)
	}
}

func (e *ending) signalled(s os.Signal) {
	e.signals++
	switch {
	case e.node == nil && e.signals == 1:
		e.log.Info("shutdown requested during startup", "signal", s)
		e.giveUp()
		e.late = time.After(endTime)
	case e.signals == 1:
		go e.ask(e.node)
	default:
		e.kill()
		e.late = time.After(endTime)
	}
}

// ask queries systemd for the reason of the shutdown and sends it to e.purposes. It turns a restart into a
// stop if the next cmand would fail to start.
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
		go e.node.daemon.Restart(e.running)
	case toShutDown:
		e.node.daemon.Shutdown()
	default:
		e.node.daemon.Leave()
		go e.node.watchForShutdown(e.running)
	}
	e.hung = e.node.hung()
}

// result converts the error with which startup or the daemon ended into cmand's final error. It returns nil
// after a clean leave or an aborted startup.
func (e *ending) result(err error) error {
	switch {
	case errors.Is(err, local.ErrLeft):
		e.log.Info("Exiting")
		return nil
	case e.node == nil && e.signals > 0:
		e.log.Info("Exiting", "before", err)
		return nil
	}
	return err
}
