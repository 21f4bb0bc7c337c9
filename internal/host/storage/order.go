package storage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// ErrAbandoned means that the kernel has lockspaces that no dlm_controld can take over.
var ErrAbandoned = errors.New("dlm_controld or corosync exited while this node held DLM locks; reboot this node")

// step is the current state of the shared storage, and the next action needed to start it, if there is one.
type step struct {
	state  cluster.StorageState
	reason string
	run    func(context.Context) error
}

// scripted reports whether s (clvmd or gfs2) is started and stopped by a <script> resource in cluster.conf,
// typically after DRBD, and not by the Supervisor. If clvmd is scripted, gfs2 counts as scripted too, because
// its mounts depend on clvmd. The Supervisor must not wait for a scripted s, because the cluster service that
// contains the script would in turn wait for the Supervisor.
func (s Service) scripted(c *conf.Config) bool {
	return c.DLM.CLVMDScript || s == GFS2 && c.DLM.GFS2Script
}

// nextStep returns the current state and the next action, and so defines the start order. It reads only
// local files, so it cannot hang on shared storage.
func (s *Supervisor) nextStep(demand Demand) step {
	h, p, c := s.Host, &s.progress, demand.Conf
	lvm, mounts := h.LVMLocking() == LockingDLM, h.ConfiguredMounts()
	wanted := c.DLM.Wanted || lvm || len(mounts) > 0
	if CLVMD.scripted(c) {
		lvm = lvm && p.LocksStarted
	}
	if GFS2.scripted(c) {
		mounts = nil
	}
	p.Mounted = p.Mounted || len(mounts) == 0
	if !wanted && !p.DLM {
		return step{}
	}
	if err := h.Prerequisites(demand); err != nil {
		// Report StorageFailed while GFS2 file systems are still unmounted, because services would otherwise
		// start and write to the empty mount points.
		if !p.Mounted && len(c.Nodes) > 1 {
			return step{state: cluster.StorageFailed, reason: err.Error()}
		}
		return step{state: cluster.StorageUnavailable, reason: err.Error()}
	}
	start := func(what string, run func(context.Context) error) step {
		return step{cluster.StorageStarting, what, run}
	}
	dlm, clvmd := h.System.PID(dlmControld) != 0, lvm && !p.CLVMDStopped
	switch {
	case !dlm && len(h.Lockspaces()) > 0:
		p.DLM = true
		return step{state: cluster.StorageFailed, reason: ErrAbandoned.Error()}
	case !dlm || !p.DLM:
		return start("starting DLM", func(ctx context.Context) error { return s.startDLM(ctx, c) })
	case clvmd && (!p.LocksStarted || h.LVMLockdPID() == 0):
		return start("starting shared volume groups", s.startGroups)
	case !p.Mounted && !p.GFS2Stopped:
		return start("mounting GFS2 file systems", s.mountAll)
	case lvm && p.CLVMDStopped:
		return step{state: cluster.StorageStopped, reason: "clvmd is stopped; run service clvmd start"}
	case len(mounts) > 0 && p.GFS2Stopped:
		return step{state: cluster.StorageStopped, reason: "gfs2 is stopped; run service gfs2 start"}
	}
	return step{state: cluster.StorageReady}
}

// Prerequisites returns an error if an administrator must fix something before shared storage can start.
func (h Host) Prerequisites(demand Demand) error {
	switch {
	case len(demand.Conf.Nodes) == 1:
		return errors.New("DLM needs corosync, which a cluster of one node does not run")
	case !h.System.Installed(dlmControld):
		return errors.New("dlm_controld is not installed; install the package dlm-controld (dlm on RPM systems)")
	case !h.kernelHasDLM():
		return errors.New("the running kernel has no dlm module; install a kernel that has it, such as linux-image-amd64, or the extra modules of this one")
	case h.LVMLocking() == LockingDLM && !h.System.Installed(lvmlockd):
		return errors.New("lvmlockd is not installed; install the package lvm2-lockd")
	case h.System.PID(dlmControld) != 0:
		return nil
	}
	return h.CheckDLMConf()
}

// killUsersAfter is how long a busy GFS2 mount can delay the shutdown of the host.
const killUsersAfter = 30 * time.Second

// leave stops the storage in the reverse of the start order. After a failure the node remains a member
// and retries.
func (s *Supervisor) leave(ctx context.Context, shutdown bool) {
	if !s.progress.DLM {
		return
	}
	if s.leaveSince.IsZero() {
		s.leaveSince = time.Now()
		s.progress.Mounted = false
		s.publish(cluster.StorageStopping, "stopping shared storage")
	}
	if shutdown && time.Since(s.leaveSince) > killUsersAfter {
		s.killMountUsers(ctx)
	}
	for _, stop := range []func(context.Context) error{s.unmountAll, s.stopGroups, s.stopDLM} {
		if err := stop(ctx); err != nil {
			s.publish(cluster.StorageFailed, "cannot leave the cluster: "+err.Error())
			return
		}
	}
	s.progress, s.leaveSince = progress{Format: progressFormat}, time.Time{}
	s.publish(cluster.StorageStopped, "the node is leaving the cluster")
}

func (s *Supervisor) startDLM(ctx context.Context, c *conf.Config) error {
	h := s.Host
	if err := h.writeDLMFiles(c, s.FenceCommand); err != nil || h.System.PID(dlmControld) != 0 {
		return err
	}
	if !h.exists(lockspaceDir) {
		if _, err := h.System.Run(ctx, "modprobe", "dlm"); err != nil {
			return err
		}
	}
	if !h.exists("/sys/kernel/config/dlm") {
		_, err := h.System.Run(ctx, "mount", "-t", "configfs", "configfs", "/sys/kernel/config")
		// A failed mount is harmless if systemd has mounted configfs, which it does when the module loads.
		if err != nil && !h.exists("/sys/kernel/config/dlm") {
			return err
		}
	}
	// Command-line options override dlm.conf. cmand does the startup fencing and applies the fencing
	// delays. A node without quorum that feeds its watchdog because it is idle must not be able to join a lockspace.
	argv := []string{dlmControld, "--foreground", "--enable_fencing=1", "--enable_startup_fencing=0", "--post_join_delay=0", "--enable_concurrent_fencing=1",
		"--enable_quorum_lockspace=1"}
	return h.System.Start(ctx, argv, func() bool {
		status, _ := h.System.Run(ctx, "dlm_tool", "status")
		return strings.Contains(status, " M add ") // dlm_controld is ready once its status lists a member.
	})
}

func (s *Supervisor) stopDLM(ctx context.Context) error {
	h := s.Host
	if await(ctx, daemonTimeout, func() bool { return len(h.Lockspaces()) == 0 }) != nil {
		return fmt.Errorf("DLM lockspaces are still in use: %s", strings.Join(h.Lockspaces(), ", "))
	}
	return h.System.Stop(ctx, dlmControld)
}
