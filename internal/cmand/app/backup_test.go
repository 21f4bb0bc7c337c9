package app

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

type backupCmand struct {
	wire.Backend
	wire.ToolBackend
	services []cluster.Service
	reports  chan cluster.BackupReport
}

func (c backupCmand) Status(context.Context) (cluster.Status, error) {
	return cluster.Status{Local: 1, BackupDir: "/backup", BackupKeep: 7, Services: c.services}, nil
}

func (c backupCmand) ReportBackup(_ context.Context, r cluster.BackupReport) (wire.Answer, error) {
	c.reports <- r
	return wire.Answer{}, nil
}

// runBackups returns the exit status and the reports of a run. The backup of vm:bad fails, and vm:moved runs elsewhere.
func runBackups(t *testing.T, timer string, services []cluster.Service) (status int, reports []string) {
	bin := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\ncase $2 in vm:bad) printf 'a log\\n%%s\\n' \"$* keep $VM_BACKUP_KEEP\" >&2; exit 1;; vm:moved) exit %d; esac\n", cluster.Forward.ExitStatus())
	if err := os.WriteFile(bin+"/clusvcadm", []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	t.Setenv("TRIGGER_UNIT", timer)
	c, began := backupCmand{services: services, reports: make(chan cluster.BackupReport, 100)}, time.Now().Unix()
	wiretest.Serve(t, c, true)
	status = Run([]string{"cmand", "--socket", os.Getenv("CMAND_SOCKET"), "backup-vms", "script"}, io.Discard, io.Discard)
	for len(c.reports) > 0 {
		r, text := <-c.reports, ""
		for _, e := range r.Ended {
			text += fmt.Sprintf("%s=%s ", e.Service, e.Failure)
			if e.Began < began {
				t.Errorf("%+v lacks its beginning", e)
			}
		}
		reports = append(reports, text+fmt.Sprint(r.Next))
	}
	return status, reports
}

func TestBackupOfAllVMs(t *testing.T) {
	due, recent := cluster.Backup{Since: 1}, cluster.Backup{Since: 1, Began: time.Now().Add(-11 * time.Hour).Unix()}
	services := []cluster.Service{
		{Name: "vm:bad", Owner: 1, Backup: due}, {Name: "vm:moved", Owner: 1, Backup: due}, {Name: "vm:recent", Owner: 1, Backup: recent},
		{Name: "vm:good", Owner: 1, Backup: due}, {Name: "vm:excluded", Owner: 1}, {Name: "vm:elsewhere", Owner: 2, Backup: due},
		{Name: "vm:stopping", Owner: 1, State: cluster.Stopping, Backup: due}}
	const bad = "vm:bad=--hold vm:bad -- script bad /backup/bad keep 7 [vm:moved]"
	for timer, want := range map[string][]string{
		"vm-backup.timer": {"[vm:bad]", bad, "[vm:good]", "vm:good= []"},
		"":                {"[vm:bad]", bad, "[vm:recent]", "vm:recent= [vm:good]", "vm:good= []"},
	} {
		if status, got := runBackups(t, timer, services); status != 1 || !slices.Equal(got, want) {
			t.Errorf("started by %q: exit status %d and %q; want 1 and %q", timer, status, got, want)
		}
	}
}

func TestManyBackupsAreReportedInGroups(t *testing.T) {
	var services []cluster.Service
	for i := range 61 {
		services = append(services, cluster.Service{Name: fmt.Sprint("vm:v", i), Owner: 1, Backup: cluster.Backup{Since: 1}})
	}
	status, reports := runBackups(t, "", services)
	if all := strings.Join(reports, " "); status != 0 || len(reports) > maxBackupGroups+1 || strings.Count(all, "= ") != 61 || strings.Count(all, "vm:") != 122 {
		t.Errorf("exit status %d and %q; want each VM announced and saved, in few reports", status, reports)
	}
}
