package app

import (
	"context"
	"io"
	"os"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// backupCmand refuses the backup of vm:moving.
type backupCmand struct {
	wire.Backend
	wire.ToolBackend
	ends chan wire.BackupReport
}

func (backupCmand) Status(context.Context) (cluster.Status, error) {
	due, recent := cluster.Backup{Since: 1}, cluster.Backup{Since: 1, Began: time.Now().Add(-11 * time.Hour).Unix()}
	return cluster.Status{Local: 1, BackupDir: "/backup", Services: []cluster.Service{
		{Name: "vm:bad", Owner: 1, Backup: due}, {Name: "vm:moving", Owner: 1, Backup: due}, {Name: "vm:recent", Owner: 1, Backup: recent},
		{Name: "vm:good", Owner: 1, Backup: due}, {Name: "vm:excluded", Owner: 1}, {Name: "vm:elsewhere", Owner: 2, Backup: due}}}, nil
}

func (c backupCmand) ReportBackup(_ context.Context, r wire.BackupReport) (wire.Answer, error) {
	if r.Ended {
		c.ends <- r
	} else if r.Service == "vm:moving" {
		return wire.Answer{Result: cluster.InvalidOperation}, nil
	}
	return wire.Answer{}, nil
}

func TestBackupOfAllVMs(t *testing.T) {
	bin := t.TempDir()
	if err := os.WriteFile(bin+"/clusvcadm", []byte("#!/bin/sh\n[ $2 != vm:bad ] || { printf 'a log\\n%s\\n' \"$*\" >&2; exit 1; }\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	bad := wire.BackupReport{Service: "vm:bad", Ended: true, Failure: "--hold vm:bad -- script bad /backup/bad"}
	good := wire.BackupReport{Service: "vm:good", Ended: true}
	for timer, want := range map[string][]wire.BackupReport{"vm-backup.timer": {bad, good}, "": {bad, {Service: "vm:recent", Ended: true, Inner: true}, good}} {
		c := backupCmand{ends: make(chan wire.BackupReport, 10)}
		wiretest.Serve(t, c, true)
		t.Setenv("TRIGGER_UNIT", timer)
		status := Run([]string{"cmand", "--socket", os.Getenv("CMAND_SOCKET"), "backup-vms", "script"}, io.Discard, io.Discard)
		var got []wire.BackupReport
		for len(c.ends) > 0 {
			got = append(got, <-c.ends)
		}
		if status != 1 || !slices.Equal(got, want) {
			t.Errorf("started by %q: exit status %d and %+v; want 1 and %+v", timer, status, got, want)
		}
	}
}
