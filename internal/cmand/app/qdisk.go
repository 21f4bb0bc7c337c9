package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/qdiskd"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/redfish"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"

	"github.com/urfave/cli/v2"
)

// diskCheckTimeout is the timeout for finding the quorum disk.
const diskCheckTimeout = 5 * time.Second

func (b *beginning) quorumDisk() *qdiskd.Supervisor {
	power := inquirer{Fencer: &fence.Fencer{StateDir: b.stateDir, Local: b.me.ID, Redfish: redfish.LogIn}}
	return &qdiskd.Supervisor{Dir: qdiskd.RunDir(b.runDir), Command: []string{"/proc/self/exe", "--run-dir", b.runDir, "qdiskd"},
		StateDir: b.stateDir, Local: b.me.ID, Boot: b.boot, Release: version, Virtual: readiness.IsVirtual(""), Log: b.log,
		PoweredOff: func(ctx context.Context, c *conf.Config, id cluster.NodeID) bool {
			return daemon.PoweredOff(ctx, power, c, id)
		}}
}

// requireQuorumDisk implements <quorumd stop_cman>: it returns an error if that option is set and the quorum
// disk is unusable. It skips the check while corosync runs, so that cmand can be restarted on a member.
func (b *beginning) requireQuorumDisk() error {
	q := b.conf.QuorumDisk
	if q == nil || !q.StopCman || corosync.Running(b.runDir) {
		return nil
	}
	if err := qdiskd.Check(q, diskCheckTimeout); err != nil {
		return fmt.Errorf("stop_cman is set, and the quorum disk is unusable: %v", err)
	}
	return nil
}

// quorumDiskObjections returns the reasons to refuse a configuration update. It objects only if the update
// names a different quorum disk and this node cannot use that disk.
func quorumDiskObjections(active, next *conf.QuorumDisk) []string {
	if next == nil || active != nil && active.Label == next.Label && active.Device == next.Device {
		return nil
	}
	if err := qdiskd.Check(next, diskCheckTimeout); err != nil {
		return []string{"the quorum disk is unusable: " + err.Error()}
	}
	return nil
}

// qdiskdCommand returns the hidden subcommand that runs the quorum disk daemon, which only cmand starts. With
// --pid or --wait it monitors the running daemon instead, for the init script and the systemd unit.
func qdiskdCommand(p *paths, stdout, stderr io.Writer) *cli.Command {
	return &cli.Command{
		Name: "qdiskd", Hidden: true, HideHelpCommand: true,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "pid", Usage: "print the ID of the running process"},
			&cli.BoolFlag{Name: "wait", Usage: "wait until the process has stopped and is not restarted"},
		},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error { return usageError{err} },
		Action: func(c *cli.Context) error {
			if !c.Bool("pid") && !c.Bool("wait") {
				return runQdiskd(c.Context, *p, stderr)
			}
			daemon := qdiskd.RunDir(p.runDir).Daemon()
			pid := awaitPID(daemon)
			if pid == 0 {
				return errors.New("qdiskd is not running; cmand starts it if cluster.conf has <quorumd>")
			}
			fmt.Fprintln(stdout, pid)
			// Rename this process, so that `pgrep cmand` does not match it.
			_ = os.WriteFile("/proc/self/comm", []byte("qdiskd-status"), 0)
			for c.Bool("wait") && awaitPID(daemon) != 0 {
				time.Sleep(time.Second)
			}
			return nil
		},
	}
}

// awaitPID returns the daemon's PID, or 0 if it is not running. It waits up to two seconds in case the daemon
// is starting.
func awaitPID(daemon proc.Daemon) int {
	for range 20 {
		if pid, _ := daemon.PID(); pid != 0 {
			return pid
		}
		time.Sleep(100 * time.Millisecond)
	}
	return 0
}

func runQdiskd(ctx context.Context, p paths, stderr io.Writer) error {
	sink := openLog(stderr)
	defer sink.flush(flushTime)
	log := sink.logger()
	if err := errors.Join(watchdog.Harden(), os.WriteFile("/proc/self/comm", []byte("qdiskd"), 0)); err != nil {
		log.Warn("cannot fully protect qdiskd; memory pressure could delay heartbeats", "err", err)
	}
	ignoreSignals()
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	go activateUnit(ctx)
	allowed := func(action string, args ...any) bool {
		if isDisarmed(disarmedFile(p)) {
			log.Warn("maintenance mode is on; not "+action, args...)
			return false
		}
		log.Error(action, args...)
		return true
	}
	reset := func(reason string) {
		if allowed("resetting this node", "reason", reason) {
			go resetNode(log)
		}
	}
	evict := func(node cluster.NodeID) {
		if !allowed("evicting a member without a disk heartbeat", "nodeid", node) {
			return
		}
		if err := qdiskd.Evict(ctx, node); err != nil {
			log.Error("cannot evict the member", "nodeid", node, "err", err)
		}
	}
	return qdiskd.Run(ctx, qdiskd.RunDir(p.runDir), log, reset, evict)
}

// activateUnit makes systemd show qdiskd.service as active. Nothing else depends on the unit.
func activateUnit(ctx context.Context) {
	if exists("/run/systemd/system") {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		_ = proc.Run(ctx, exec.Command("systemctl", "start", "--no-block", "qdiskd.service"))
	}
}
