// Package qdiskd implements the quorum disk process and its supervision by cmand. The process runs the
// heuristics and the disk heartbeat, and passes the verdicts of package qdisk to votequorum. It uses no
// cluster messages, and keeps running while cmand restarts.
package qdiskd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

// LogFile is the log of the process.
const LogFile = "/var/log/cluster/qdiskd.log"

// RunDir is the directory of the process's settings, lock and socket.
type RunDir string

func (d RunDir) settings() string { return filepath.Join(string(d), "qdiskd.json") }
func (d RunDir) socket() string   { return filepath.Join(string(d), "qdiskd.sock") }
func (d RunDir) paired() string   { return filepath.Join(string(d), "qdiskd.paired") }

// Daemon returns the name, lock file and log file of the process.
func (d RunDir) Daemon() proc.Daemon {
	return proc.Daemon{Name: "qdiskd", LockFile: filepath.Join(string(d), "qdiskd.lock"), LogFile: LogFile}
}

// settingsFile is the configuration that cmand writes for the process. When it changes, the process exits
// without giving up its vote, and the next process resumes from the state on the disk.
type settingsFile struct {
	Format   int
	Release  string // cmand's release; an upgrade thus changes the file and restarts the process
	UsedMark string // path of a file that exists once this node has used a quorum disk
	// PairedMark is the path of the pairedFile, and PeerBMCs lists hosts to ping. Both matter only with a witness.
	PairedMark string
	PeerBMCs   []string
	qdisk.Settings
}

// Run is the main function of the process. It gives up the vote and returns when ctx ends or corosync
// exits. It calls reset when cluster.conf demands a reboot, and calls evict to remove a member.
func Run(ctx context.Context, dir RunDir, log *slog.Logger, reset func(reason string), evict func(cluster.NodeID)) error {
	if err := dir.Daemon().Lock(); err != nil {
		return err
	}
	text, err := os.ReadFile(dir.settings())
	if err != nil {
		return err
	}
	var file settingsFile
	if err := json.Unmarshal(text, &file); err != nil {
		return fmt.Errorf("%s: %v", dir.settings(), err)
	}
	log.Info("Quorum Daemon Initializing", "disk", file.Name(), "interval", file.Interval, "timeout", file.Timeout, "votes", file.Votes)
	if err := setScheduler(file.Scheduler, file.Priority); err != nil {
		log.Warn("cannot set the scheduling policy; CPU load can delay heartbeats", "err", err)
	}
	quorum, err := register()
	if err != nil {
		return err
	}
	listener, err := listen(dir.socket())
	if err != nil {
		return err
	}
	defer listener.Close()
	requests := make(chan request)
	go accept(listener, requests)
	witness, err := openWitness(ctx, dir, file, log)
	if err != nil {
		return err
	}
	return newLoop(file.Settings, log, drivers{
		rings: quorum.rings, poll: quorum.poll, unregister: quorum.unregister, voters: quorum.voters, requests: requests,
		beat: newDiskAccess(&file.QuorumDisk).beat, now: watchdog.Uptime, reset: reset, evict: evict, witness: witness,
		standIn: loadStandIn(file.Optional, marks{file.UsedMark, dir.paired()}, LogFile, log),
		outdated: func() bool {
			current, err := os.ReadFile(dir.settings())
			return err == nil && !bytes.Equal(current, text)
		},
	}).run(ctx)
}

// openWitness returns the drivers that only a witness needs, or nil for another quorum disk.
func openWitness(ctx context.Context, dir RunDir, file settingsFile, log *slog.Logger) (*witnessDrivers, error) {
	if !file.Witness {
		return nil, nil
	}
	leases, err := watchdog.OpenLeases(string(dir))
	if err != nil {
		return nil, err
	}
	w := &witnessDrivers{leases: leases, paired: readPaired(file.PairedMark), storePaired: storePaired(file.PairedMark, log)}
	if !file.Voteless() { // only a contest ranks the nodes
		go watchNetwork(ctx, file.SyncTimeout, file.PeerBMCs, &w.networkFaults)
	}
	return w, nil
}

// Evict makes corosync remove a member, which the cluster then fences.
func Evict(ctx context.Context, node cluster.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return proc.Run(ctx, exec.Command("corosync-cfgtool", "-k", node.String()))
}

// setScheduler applies the policy to all threads. Later threads inherit it.
func setScheduler(policy string, priority int) error {
	attr := unix.SchedAttr{Policy: unix.SCHED_RR, Priority: uint32(priority)}
	switch policy {
	case "fifo":
		attr.Policy = unix.SCHED_FIFO
	case "other":
		attr = unix.SchedAttr{Policy: unix.SCHED_NORMAL, Nice: int32(priority)}
	}
	return proc.SetScheduler(attr)
}
