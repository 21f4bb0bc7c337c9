package app

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/host/storage"
)

// openStorage creates the storage supervisor. A node that lost corosync while it held DLM locks
// must not rejoin: that would cancel its fencing, which DLM on the other nodes waits for.
func (b *beginning) openStorage() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	socket, err := filepath.Abs(b.socket)
	if err != nil {
		return err
	}
	b.storage, b.storageReport = storage.New(storage.Options{
		Host: storage.Local(), RunDir: b.runDir, Log: b.log,
		FenceCommand: []string{program, "--socket", socket, "storage", "fence"},
		OnChange: func(service storage.Service, running bool) {
			if os.Getenv("NOTIFY_SOCKET") != "" {
				queueUnitJob(service, running, "fail")
			}
		},
	}, b.conf)
	if b.storage.HoldsLocks() && !corosync.Running(b.runDir) {
		return configError{storage.ErrAbandoned}
	}
	return nil
}

// watchForShutdown polls systemd while cmand is stopping, and limits the wait for shared storage if the host
// begins to shut down. systemd sends no second signal in that case, and would wait for storage that cannot be
// stopped.
func (n *node) watchForShutdown(ctx context.Context) {
	for {
		select {
		case <-n.daemon.Stopped():
			return
		case <-time.After(statusEvery):
		}
		if why, _ := askPurpose(ctx); why == toShutDown {
			n.daemon.LimitStorageStop()
		}
	}
}

// awaitUnitJob waits up to a minute for a systemd job from queueUnitJob to finish. That job repeats the
// previous start or stop of the storage, so it would undo a newer one that ran before it.
func awaitUnitJob(ctx context.Context, service storage.Service) {
	name := string(service) + ".service"
	if cgroup, _ := os.ReadFile("/proc/self/cgroup"); !exists("/run/systemd/system") || strings.Contains(string(cgroup), "/"+name) {
		return // there is no systemd, or this process is the job
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if jobs, _ := systemctl(ctx, "list-jobs", "--no-legend", name); !strings.Contains(jobs, name) {
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// queueUnitJob asks systemd to start or stop clvmd.service or gfs2.service, so that the unit's state matches
// that of the storage. With the job mode "fail", a conflicting job of an administrator takes precedence.
func queueUnitJob(service storage.Service, running bool, jobMode string) {
	ctx, cancel := context.WithTimeout(context.Background(), purposeTime)
	defer cancel()
	verb := "stop"
	if running {
		verb = "start"
	}
	// A failure is ignored, because the unit only displays the state of the storage.
	_, _ = systemctl(ctx, verb, "--no-block", "--job-mode="+jobMode, string(service)+".service")
}
