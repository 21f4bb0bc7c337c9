package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

// backupPause is the least time between two backups of a VM by the timer. The timer fires several times a night, so
// that it also finds a VM that has moved here meanwhile.
const backupPause = 12 * time.Hour

// maxBackupGroups limits the reports of a run, because each costs every node a new status and a write to its disk.
const maxBackupGroups = 20

// notRunningHere lists the refusals of a hold that postpone a backup to the timer's next hour, on this node or another.
var notRunningHere = []cluster.Result{cluster.Forward, cluster.InvalidOperation, cluster.NoService, cluster.NoQuorum}

// backupCommand is the process of vm-backup.service, which saves the VMs of this node in turn. Its argument is the script.
func backupCommand(p *paths) *cli.Command {
	return &cli.Command{Name: "backup-vms", Hidden: true, HideHelpCommand: true, Action: func(c *cli.Context) error {
		ctx, stop := signal.NotifyContext(c.Context, syscall.SIGTERM) // systemd stops the script, and its failure is reported
		defer stop()
		client := wire.New(p.socket)
		st, err := client.Status(ctx)
		if wire.Absent(err) { // the cluster may have no backups; otherwise they become overdue
			fmt.Fprintln(c.App.ErrWriter, "cmand is not running on this node, so nothing is saved")
			return nil
		}
		due := dueBackups(st, os.Getenv("TRIGGER_UNIT") != "")
		if len(due) == 0 {
			return err
		}
		return backupRun{client, st, c.Args().First(), c.App.ErrWriter}.saveAll(ctx, due)
	}}
}

// dueBackups omits a VM that is stopping, because its hold would delay the other VMs for up to half an hour.
func dueBackups(st cluster.Status, byTimer bool) (due []string) {
	for _, s := range st.Services {
		recent := byTimer && time.Since(time.Unix(s.Backup.Began, 0)) < backupPause
		if s.Backup.Since != 0 && s.Owner == st.Local && s.State != cluster.Stopping && !recent {
			due = append(due, s.Name)
		}
	}
	return due
}

// backupRun is one run of vm-backup.service.
type backupRun struct {
	client *wire.Client
	status cluster.Status
	script string
	log    io.Writer
}

// saveAll saves the VMs in groups, and reports before and after each. A node with few VMs has one in each group.
func (b backupRun) saveAll(ctx context.Context, due []string) (failures error) {
	var ended []cluster.BackupResult
	for group := range slices.Chunk(due, 1+(len(due)-1)/maxBackupGroups) {
		if ctx.Err() != nil || !b.report(ctx, cluster.BackupReport{Ended: ended, Next: group}) {
			failures = errors.Join(failures, fmt.Errorf("the backups have stopped before %s", group[0]))
			break
		}
		ended = nil
		for _, service := range group {
			r, attempted := b.save(ctx, service)
			if attempted {
				ended = append(ended, r)
			}
			if r.Failure != "" {
				failures = errors.Join(failures, fmt.Errorf("the backup of %s has failed: %s", service, r.Failure))
			}
		}
	}
	if !b.report(ctx, cluster.BackupReport{Ended: ended}) {
		failures = errors.Join(failures, errors.New("the cluster has not accepted the results"))
	}
	return failures
}

// save runs the script for a VM, unless the VM has stopped or moved since the run began.
func (b backupRun) save(ctx context.Context, service string) (r cluster.BackupResult, attempted bool) {
	if ctx.Err() != nil {
		return r, false
	}
	r = cluster.BackupResult{Service: service, Began: time.Now().Unix()}
	fmt.Fprintf(b.log, "saving %s\n", service)
	vm, tail := strings.TrimPrefix(service, "vm:"), proc.Tail(4<<10)
	cmd := exec.Command("clusvcadm", "--hold", service, "--", b.script, vm, filepath.Join(b.status.BackupDir, vm))
	cmd.Stdout, cmd.Stderr = b.log, io.MultiWriter(b.log, tail)
	cmd.Env = append(os.Environ(), fmt.Sprint("VM_BACKUP_KEEP=", b.status.BackupKeep))
	if b.status.BackupLocal {
		cmd.Env = append(cmd.Env, "VM_BACKUP_LOCAL=1")
	}
	err := cmd.Run()
	if slices.ContainsFunc(notRunningHere, func(refusal cluster.Result) bool { return refusal.ExitStatus() == cmd.ProcessState.ExitCode() }) {
		fmt.Fprintf(b.log, "skipping %s\n", service)
		return r, false
	}
	if err != nil {
		output := strings.TrimSpace(tail.String())
		r.Failure = cmp.Or(output[strings.LastIndex(output, "\n")+1:], err.Error())
	}
	return r, true
}

// report returns whether the cluster has accepted a report. It outlasts a restart of cmand and a reboot of the
// switch, and makes one attempt even if ctx has ended.
func (b backupRun) report(ctx context.Context, r cluster.BackupReport) bool {
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Minute)
	defer cancel()
	for {
		a, err := b.client.ReportBackup(limit, r)
		if err == nil && a.Result != cluster.NoQuorum && a.Result != cluster.TryAgain {
			return a.Result == cluster.Success
		}
		if limit.Err() != nil || wait.Sleep(ctx, 2*time.Second) != nil {
			return false
		}
	}
}
