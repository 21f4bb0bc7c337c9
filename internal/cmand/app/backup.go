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

// backupCommand is the process of vm-backup.service, which saves the VMs of this node in turn. Its argument is the script.
func backupCommand(p *paths) *cli.Command {
	return &cli.Command{Name: "backup-vms", Hidden: true, HideHelpCommand: true, Action: func(c *cli.Context) (failures error) {
		ctx, stop := signal.NotifyContext(c.Context, syscall.SIGTERM) // systemd stops the script, and its failure is reported
		defer stop()
		client, byTimer := wire.New(p.socket), os.Getenv("TRIGGER_UNIT") != ""
		st, err := client.Status(ctx)
		if wire.Absent(err) { // the cluster may have no backups; otherwise they become overdue
			fmt.Fprintln(c.App.ErrWriter, "cmand is not running on this node, so nothing is saved")
			return nil
		}
		due := slices.DeleteFunc(st.Services, func(s cluster.Service) bool {
			recent := byTimer && time.Since(time.Unix(s.Backup.Began, 0)) < backupPause
			return s.Backup.Since == 0 || s.Owner != st.Local || recent
		})
		for i := 0; i < len(due) && ctx.Err() == nil; i++ {
			r := wire.BackupReport{Service: due[i].Name, Inner: i > 0 && i < len(due)-1}
			failures = errors.Join(failures, backUp(ctx, client, st, r, c.Args().First(), c.App.ErrWriter))
		}
		return errors.Join(err, failures)
	}}
}

// backUp saves a VM, and reports the beginning and the result. It skips a VM that is not started here, or is being moved.
func backUp(ctx context.Context, client *wire.Client, st cluster.Status, r wire.BackupReport, script string, log io.Writer) error {
	if !reportBackup(ctx, client, r) {
		fmt.Fprintf(log, "skipping %s, which is not running steadily on this node\n", r.Service)
		return nil
	}
	vm, tail := strings.TrimPrefix(r.Service, "vm:"), proc.Tail(4<<10)
	cmd := exec.Command("clusvcadm", "--hold", r.Service, "--", script, vm, filepath.Join(st.BackupDir, vm))
	cmd.Stdout, cmd.Stderr = log, io.MultiWriter(log, tail)
	if st.BackupLocal {
		cmd.Env = append(os.Environ(), "VM_BACKUP_LOCAL=1")
	}
	if err := cmd.Run(); err != nil {
		output := strings.TrimSpace(tail.String())
		r.Failure = cmp.Or(output[strings.LastIndex(output, "\n")+1:], err.Error())
	}
	r.Ended = true
	if reported := reportBackup(ctx, client, r); !reported || r.Failure != "" {
		return fmt.Errorf("the backup of %s has failed: %s", r.Service, cmp.Or(r.Failure, "the cluster has not accepted its result"))
	}
	return nil
}

// reportBackup returns whether the cluster has accepted a report. It outlasts a restart of cmand and a reboot of the
// switch, and makes one attempt even if ctx has ended.
func reportBackup(ctx context.Context, client *wire.Client, r wire.BackupReport) bool {
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Minute)
	defer cancel()
	for {
		a, err := client.ReportBackup(limit, r)
		if err == nil && a.Result != cluster.NoQuorum && a.Result != cluster.TryAgain {
			return a.Result == cluster.Success
		}
		if limit.Err() != nil || wait.Sleep(ctx, 2*time.Second) != nil {
			return false
		}
	}
}
