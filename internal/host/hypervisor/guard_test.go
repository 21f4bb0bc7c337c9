package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/prereq"
)

// scriptedGuard returns a guard whose check gives the listed answers in turn, and then repeats the last one.
func scriptedGuard(script string, decisive bool) *guard {
	var calls atomic.Int32
	answers := strings.Fields(script)
	check := func(ctx context.Context) error {
		switch answers[min(int(calls.Add(1)), len(answers))-1] {
		case "broken":
			return errors.New("broken")
		case "fails":
			return storage.Unreadable{Err: errors.New("unreadable")}
		case "hangs":
			wait.Sleep(ctx, 20*time.Second)
			return storage.Unreadable{Err: errors.New("cannot check the disk: timed out after 10s")}
		case "slow":
			return wait.Sleep(context.Background(), 7*time.Second)
		case "panics":
			panic("bug")
		}
		return nil
	}
	return &guard{limits: defaultLimits, conditions: []condition{{"the disk", check, decisive}}}
}

func TestGuardAtTheSwitchover(t *testing.T) {
	for _, c := range []struct {
		script, want string
		pause        time.Duration
	}{
		{"holds", "<nil>", 0},
		{"broken holds", "broken", 0},
		{"fails fails holds", "<nil>", time.Second},
		{"fails", "unreadable", time.Second},
		{"hangs holds", "<nil>", 2 * time.Second},
		{"hangs broken", "broken", 2 * time.Second},
		{"slow", "<nil>", 7 * time.Second},
		{"hangs", "cannot check the disk: timed out after 10s", 10 * time.Second},
		{"panics", "bug", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := scriptedGuard(c.script, true).admit(t.Context())
			if pause := time.Since(began); !strings.Contains(fmt.Sprint(err), c.want) || pause != c.pause {
				t.Errorf("%s: %v after %v; want %s after %v", c.script, err, pause, c.want, c.pause)
			}
			if err := scriptedGuard(c.script, false).admit(t.Context()); err != nil || time.Since(began) != c.pause {
				t.Errorf("%s: a condition that is not decisive delays the switchover: %v", c.script, err)
			}
			time.Sleep(time.Minute) // abandoned checks end
		})
	}
}

func TestGuardDuringTheTransfer(t *testing.T) {
	for script, aborted := range map[string]bool{"holds": false, "fails fails fails hangs slow holds": false, "hangs broken holds": true} {
		synctest.Test(t, func(t *testing.T) {
			g := scriptedGuard(script, true)
			ctx, stop := g.watch(t.Context())
			defer stop()
			time.Sleep(time.Minute)
			if err := g.admit(t.Context()); (err != nil) != aborted || context.Cause(ctx) != err {
				t.Errorf("%s: the switchover gets %v, and the transfer %v", script, err, context.Cause(ctx))
			}
		})
	}
}

func TestGuardDoesNotAbortAnAdmittedSwitchover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := scriptedGuard("holds broken", true)
		ctx, stop := g.watch(t.Context())
		defer stop()
		err := g.admit(t.Context())
		time.Sleep(time.Minute)
		if err := errors.Join(err, ctx.Err(), g.refusal()); err != nil {
			t.Error(err)
		}
	})
}

// fakeDRBD gives every VM of h two DRBD devices. The second is disconnected from the given status read on.
func fakeDRBD(t *testing.T, h *Host, brokenFrom int) {
	dir := t.TempDir()
	script := fmt.Sprintf(`#!/bin/sh
read n <%s/reads; echo $((n+1)) >%[1]s/reads
state=Connected
for i in 0 1; do
	echo exists resource name:r$i role:Primary
	echo exists connection name:r$i connection:$state role:Primary
	echo exists device name:r$i volume:0 minor:$i disk:UpToDate
	echo exists peer-device name:r$i volume:0 replication:Established peer-disk:UpToDate
	[ $n -lt %d ] || state=StandAlone
done
echo exists -
`, dir, brokenFrom)
	if err := errors.Join(os.WriteFile(dir+"/drbdsetup", []byte(script), 0o755), os.WriteFile(dir+"/reads", []byte("1\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Cleanup(func() { h.findReplicas = replicasOf })
	h.findReplicas = func(context.Context, *conn, []domxml.Disk) (all storage.Replicas) {
		for _, path := range []string{"/dev/drbd0", "/dev/drbd1"} {
			all = append(all, storage.Target{Need: cluster.Need{Kind: cluster.NeedReplica, Name: path}, Path: path})
		}
		return all
	}
}

const secondDisconnected = "DRBD device /dev/drbd1 (resource r1) is disconnected"

func TestDisconnectAtTheSwitchover(t *testing.T) {
	p := newPair(t)
	p.host.limits = unboundedLimits()
	p.host.limits.monitor, p.host.limits.again = time.Hour, time.Millisecond
	fakeDRBD(t, p.host, 2)
	wantOutcome(t, p.host.Migrate(t.Context(), vm("web"), "host2", nil), StillHere, secondDisconnected)
	if p.taken("target: finish") > 0 || p.target.runs("web") {
		t.Errorf("the target was told to resume the guest: %q", p.steps())
	}
	wantState(t, p.host, "web", "running")
}

func TestDisconnectAfterTheSwitchoverIsReported(t *testing.T) {
	p, logged := newPair(t), notes{}
	p.host.limits, p.host.note = unboundedLimits(), logged.note
	p.host.limits.monitor = time.Hour
	fakeDRBD(t, p.host, 3)
	if err := p.host.Migrate(t.Context(), vm("web"), "host2", nil); err != nil {
		t.Fatal(err)
	}
	logged.want(t, secondDisconnected)
}

// The outcome is certain although libvirt ignores the abort, because the guard no longer admits a switchover.
func TestFailedTargetAbortsAHungMigration(t *testing.T) {
	p := newPair(t)
	p.host.limits = unboundedLimits()
	p.host.limits.monitor, p.host.limits.abort = 5*time.Millisecond, 20*time.Millisecond
	p.always("target: prepare", hangs)
	p.host.DuringMigration(func(context.Context, string, string, string) error {
		if p.taken("target: prepare") == 0 {
			return nil
		}
		return errors.New("the share hangs")
	})
	wantOutcome(t, p.host.Migrate(t.Context(), vm("web"), "host2", nil), StillHere, "the share hangs")
}

// TestRefusedSwitchover shows that libvirt resumes the guest on the source, and can migrate it afterwards.
func TestRefusedSwitchover(t *testing.T) {
	prereq.Long(t)
	h := newHosts(t)
	here, there := h.open(t), h.target(t)
	here.limits.monitor = time.Minute // no check during the transfer
	for i, c := range []struct{ mode, options string }{{"live", ""}, {"live", "--parallel"}, {"pause", ""}} {
		t.Run(c.mode+c.options, func(t *testing.T) {
			disk := fmt.Sprintf("%s/disk%d.img", h.dir, i)
			write(t, disk, strings.Repeat("x", 1<<20))
			g := h.guest(t, fmt.Sprint("refused", i), 128, 0, false).with(
				`<disk type='file' device='disk'><driver name='qemu' type='raw' cache='none'/><source file='` + disk + `'/><target dev='hda' bus='ide'/></disk>`)
			g.svc.VM.Migrate, g.svc.VM.MigrateOptions = c.mode, "--unsafe "+c.options // libvirt cannot know that the file is shared
			if err := here.Start(t.Context(), g.svc, g.definition); err != nil {
				t.Fatal(err)
			}
			g.booted(t)
			fakeDRBD(t, here, 2)
			wantOutcome(t, here.Migrate(t.Context(), g.svc, "target", nil), StillHere, secondDisconnected)
			wantState(t, here, g.svc.Name, "running")
			wantState(t, there, g.svc.Name, "")
			j := &job{conn: here.at(g.svc.Name)[0], name: g.svc.Name}
			if reply, err := j.wakeMigration(t.Context()); !strings.Contains(reply, "not in expected state") {
				t.Errorf("QEMU's reply to a needless wake-up is %q, %v", reply, err)
			}
			g.counts(t)
			fakeDRBD(t, here, 100)
			if err := here.Migrate(t.Context(), g.svc, "target", nil); err != nil {
				t.Fatal(err)
			}
			g.counts(t)
			if err := there.Destroy(t.Context(), g.svc.Name); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestGuestThatStaysPausedAfterAnAbortIsWoken(t *testing.T) {
	p := newPair(t)
	p.host.limits = unboundedLimits()
	p.host.limits.monitor = time.Millisecond
	p.source.set("web", 3, 2, true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const duringFlush = 3
	queries := 0
	p.decide(func(step string) fate {
		if step == "source: get job stats" {
			if queries++; queries <= duringFlush {
				return fails
			}
		}
		// The fake ignores the program number, and the monitor command has the procedure number of "connect".
		if checked := slices.Contains(p.seen, "source: get state"); checked && step == "source: connect" {
			if queries <= duringFlush+1 {
				t.Error("the guest was woken before QEMU had ended its flush")
			}
			p.source.set("web", 1, 6, true)
			cancel()
		}
		return succeeds
	})
	(&job{conn: p.host.all()[0], name: "web"}).freeStuckCancel(ctx)
	wantState(t, p.host, "web", "running")
}

func TestStuckCancelOf(t *testing.T) {
	running := cluster.VM{State: "running"}
	ended := libvirt.DomainJobInfo{Type: libvirt.DOMAIN_JOB_UNBOUNDED, Operation: libvirt.DOMAIN_JOB_OPERATION_MIGRATION_OUT}
	sending, backup := ended, ended
	sending.DataTotal, backup.Operation = 1<<20, libvirt.DOMAIN_JOB_OPERATION_BACKUP
	for name, c := range map[string]struct {
		vm   cluster.VM
		job  libvirt.DomainJobInfo
		want stuckCancel
	}{
		"the job has ended":       {running, libvirt.DomainJobInfo{}, notStuck},
		"QEMU is still canceling": {running, sending, notStuck},
		"a backup has begun":      {running, backup, notStuck},
		"a user has paused it":    {cluster.VM{State: "paused", Reason: "user"}, ended, notStuck},
		"only libvirt has a job":  {running, ended, libvirtWaits},
		"the guest stays paused":  {cluster.VM{State: "paused", Reason: "migrating"}, sending, qemuWaits},
	} {
		if got := stuckCancelOf(c.vm, c.job); got != c.want {
			t.Errorf("%s: stuckCancelOf = %d; want %d", name, got, c.want)
		}
	}
}
