package daemon_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// readinessFaults holds, by node, what is wrong with vm:a: the name of a missing object, or one of the constants.
type readinessFaults struct {
	sync.Map
}

const (
	slowCheck   = "the check hangs"
	lateCheck   = "the check outlasts its timeout"
	hungStorage = "the storage hangs"
	backupJob   = "a backup job is running"
	noLoginTo3  = "cannot connect to node3"
	hooked      = "a hook supplies it"
	noDisk      = "the disk does not exist"
	oldCopy     = "the disk is an old copy, and there is a hook"
	lostUplink  = "the uplink is lost"
	localDisk   = "the disk is local"
)

func (f *readinessFaults) set(id cluster.NodeID, fault string) { f.Store(id, fault) }

func (f *readinessFaults) of(id cluster.NodeID) string {
	fault, _ := f.LoadOrStore(id, "")
	return fault.(string)
}

func (f *readinessFaults) adjust(id cluster.NodeID, o *daemon.Options) {
	images := readiness.Target{Need: cluster.Need{Kind: cluster.NeedMount, Name: "/images"}}
	check := func(_ context.Context, req readiness.Request) readiness.Report {
		fault := f.of(id)
		p := readiness.Problem{Need: cluster.Need{Kind: "object", Name: fault}, Severity: cluster.Blocker, Text: fault}
		r := readiness.Report{Uses: map[string][]readiness.Target{"vm:a": {images}}, Hooks: fault == hooked || fault == oldCopy}
		switch fault {
		case "", hungStorage:
			return r
		case slowCheck:
			time.Sleep(req.Timeout - time.Second)
			p = readiness.Problem{Severity: cluster.Unknown, Text: fault}
		case lateCheck:
			time.Sleep(req.Timeout + time.Second)
			return r
		case noDisk, hooked:
			p.Need.Kind, p.Check = "disk", "disks"
		case lostUplink:
			p.Need.Kind, p.Severity = cluster.NeedUplink, cluster.Failing
		case oldCopy:
			p.Need.Kind, p.Check = cluster.NeedCurrentDisk, "disks"
		case localDisk:
			p.Severity = cluster.Unshared
		case backupJob:
			p.Severity = cluster.MigrationBlocker
		case noLoginTo3:
			if p.Need, p.Severity = (cluster.Need{Kind: cluster.NeedLogin, Name: "node3"}), cluster.MigrationBlocker; !slices.Contains(req.MigrateTo["vm:a"], "node3") {
				return r
			}
		}
		r.Problems = map[string]readiness.Problems{"vm:a": {p}}
		return r
	}
	o.Examine = func(context.Context) (cluster.Examination, error) { return cluster.Examination{}, nil }
	o.Prober = &health.Local{CheckVMs: check, ProbeTarget: func(context.Context, readiness.Target) *readiness.Problem {
		for f.of(id) == hungStorage {
			time.Sleep(time.Second)
		}
		return nil
	}}
}

// withFaults runs a test on three nodes, with vm:a on node 1.
func withFaults(t *testing.T, test func(*testing.T, *daemontest.Cluster, *readinessFaults)) {
	var faults readinessFaults
	bubbleWith(t, 3, 2, faults.adjust, func(t *testing.T, c *daemontest.Cluster) {
		defer faults.Clear()
		c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 1})
		test(t, c, &faults)
	})
}

func wantNotReady(t *testing.T, c *daemontest.Cluster, want string, on ...cluster.NodeID) {
	t.Helper()
	for _, id := range on {
		if s := c.Service(id, "vm:a"); fmt.Sprint(s.NoFailoverTarget, s.NotReady) != want {
			t.Errorf("node %d shows %+v; want %s", id, s, want)
		}
	}
}

// countSent counts the messages that contain a text from now on.
func countSent(c *daemontest.Cluster, text string) *atomic.Int32 {
	var sent atomic.Int32
	c.Net.BeforeSend(func(_ cluster.NodeID, data []byte) { sent.Add(int32(bytes.Count(data, []byte(text)))) })
	return &sent
}

func TestDryRunAnswersBeforeItsClientGivesUp(t *testing.T) {
	withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
		faults.set(3, lateCheck)
		began := time.Now()
		answer, err := c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", DryRun: true})
		if took := time.Since(began); err != nil || answer.DryRun == nil || took >= wire.DryRunTime {
			t.Errorf("after %v: %+v, %v; want a dry run within %v", took, answer, err, wire.DryRunTime)
		}
		faults.set(3, "")
		c.Pass(2 * time.Minute) // ends the checks in progress
	})
}

func TestReadinessInStatus(t *testing.T) {
	withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
		after := func(d time.Duration, want string) {
			t.Helper()
			c.Pass(d)
			wantNotReady(t, c, want, 1, 2, 3)
		}
		sent := countSent(c, `"Health"`)
		after(5*time.Second, "false []")
		faults.set(2, "no secret")
		c.Node(2).RecheckVM("vm:a")
		after(3*time.Second, "false [{2 no secret}]")
		faults.set(3, "no bridge")
		const stranded = "true [{2 no secret} {3 no bridge}]"
		after(11*time.Minute, stranded)
		faults.set(2, slowCheck) // the previous result stands
		after(21*time.Minute, stranded)
		if n := sent.Load(); n != 2 {
			t.Errorf("%d messages for 2 changes", n)
		}
		faults.set(2, "no secret")

		c.Node(3).Leave()
		<-c.Node(3).Ended()
		c.Start(3)
		after(2*time.Minute, stranded)
		faults.set(3, "")
		after(70*time.Second, "false [{2 no secret}]")
	})
}

func TestDoctorPublishesItsFindings(t *testing.T) {
	withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
		c.Pass(time.Minute)
		faults.set(2, "no secret")
		faults.set(3, "no bridge")
		if _, err := c.Node(2).Examine(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantNotReady(t, c, "true [{2 no secret} {3 no bridge}]", 2)
	})
}

func TestReadinessNeverBlocksRecovery(t *testing.T) {
	for _, fault := range []string{slowCheck, "a wrong prediction"} {
		withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
			for id := cluster.NodeID(1); id <= 3; id++ {
				faults.set(id, fault)
				c.Node(id).RecheckVM("vm:a")
			}
			c.Pass(5 * time.Second)
			c.PowerOff(1)
			c.Pass(15 * time.Second)
			if on, _ := c.World.Running("a"); len(on) != 1 {
				t.Errorf("%s: the VM runs on %v", fault, on)
			}
		})
	}
}

// TestFailoverAvoidsAHangThatHasJustBegun needs the probe before the start: no periodic probe has timed out yet.
func TestFailoverAvoidsAHangThatHasJustBegun(t *testing.T) {
	for hung, fit := range map[cluster.NodeID]cluster.NodeID{2: 3, 3: 2} {
		withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
			faults.set(hung, hungStorage)
			c.PowerOff(1)
			c.Pass(15 * time.Second)
			runs(t, c, "a", fit)
		})
	}
}

func TestRequestWaitsForTheFirstCheckOfAJoiningNode(t *testing.T) {
	withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
		c.PowerOff(2)
		c.Pass(time.Minute)
		faults.set(2, slowCheck)
		c.Start(2)
		c.Pass(time.Second)
		a, err := c.Node(1).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 2})
		if err != nil || a.Result != cluster.Success {
			t.Errorf("relocate = %+v, %v", a, err)
		}
		runs(t, c, "a", 2)
	})
}

func TestDryRunUsesReadiness(t *testing.T) {
	for _, tc := range []struct {
		on     cluster.NodeID
		fault  string
		verb   cluster.Verb
		target cluster.NodeID
		fails  bool
		text   string
	}{
		{2, "no secret", cluster.Migrate, 2, true, "no secret"},
		{2, "no secret", cluster.Migrate, 3, false, "not ready: no secret"},
		{2, "no secret", cluster.Drain, 1, false, "vm:a from node1 to node3"},
		{2, hungStorage, cluster.Migrate, 2, true, "file system /images does not respond"},
		{2, slowCheck, cluster.Migrate, 2, false, "vm:a on node2: " + slowCheck},
		{1, backupJob, cluster.Migrate, 2, true, "would fail: " + backupJob},
		{1, backupJob, cluster.Drain, 1, true, "would fail: " + backupJob},
		{1, noLoginTo3, cluster.Migrate, 3, true, "would fail: " + noLoginTo3},
		{1, noLoginTo3, cluster.Drain, 1, false, "vm:a from node1 to node2"},
	} {
		withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
			faults.set(tc.on, tc.fault)
			action := wire.Action{Verb: tc.verb, Target: tc.target, DryRun: true}
			if tc.verb == cluster.Migrate {
				action.Service = "vm:a"
			}
			a, err := c.Node(3).Act(t.Context(), action)
			if got := fmt.Sprint(a.Problem, a.DryRun); err != nil || (a.Result != cluster.Success) != tc.fails || !strings.Contains(got, tc.text) {
				t.Errorf("%+v: %v, %s, %v", tc, a.Result, got, err)
			}
			runs(t, c, "a", 1)
		})
	}
}

func TestMigrationIsCheckedAfresh(t *testing.T) {
	for _, tc := range []struct {
		reported, now string
		refused       bool
	}{
		{"no secret", "no secret", false},
		{"no secret", slowCheck, false},
		{noDisk, slowCheck, true},
		{"", lostUplink, true},
		{hungStorage, hungStorage, true},
		{"", "no secret", false},
		{"no secret", "", false},
		{"no secret", "no bridge", false},
		{hooked, hooked, false},
		{"", noDisk, true},
		{"", oldCopy, true},
		{"", hungStorage, true},
		{"", localDisk, true},
		{oldCopy, "", false},
		{"", slowCheck, false}, // the last result stands
		{oldCopy, slowCheck, true},
	} {
		withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
			faults.set(2, tc.reported)
			c.Node(2).RecheckVM("vm:a")
			c.Pass(35 * time.Second)
			faults.set(2, tc.now)
			if err := c.Node(1).CheckMigration(t.Context(), "vm:a", "node2", "<domain/>"); (err != nil) != tc.refused {
				t.Errorf("%+v: %v", tc, err)
			}
		})
	}
}

// A node that has never completed a check may have an old copy.
func TestMigrationWaitsForAFirstCheck(t *testing.T) {
	withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
		c.Node(2).Leave()
		<-c.Node(2).Ended()
		faults.set(2, slowCheck)
		c.Start(2)
		c.Pass(2 * time.Minute)
		if err := c.Node(1).CheckMigration(t.Context(), "vm:a", "node2", "<domain/>"); err == nil || !strings.Contains(err.Error(), "not been able to check") {
			t.Errorf("before the first check: %v", err)
		}
		faults.set(2, "")
		if err := c.Node(1).CheckMigration(t.Context(), "vm:a", "node2", "<domain/>"); err != nil {
			t.Errorf("after the repair: %v", err)
		}
	})
}

// The fault begins and ends between two periodic checks.
func TestRelocationIsCheckedAfresh(t *testing.T) {
	for _, tc := range []struct {
		reported, now, owner string
		want                 cluster.Result
	}{
		{"", noDisk, "", cluster.RunsOnOriginal},
		{"", "no secret", "", cluster.RunsOnOriginal},
		{"", oldCopy, "", cluster.TryAgain},
		{"", localDisk, "", cluster.TryAgain},
		{"", localDisk, localDisk, cluster.Success},
		{noDisk, "", "", cluster.Success},
		{hooked, hooked, "", cluster.Success},
		{"", slowCheck, "", cluster.Success},
	} {
		withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
			faults.set(2, tc.reported)
			c.Node(2).RecheckVM("vm:a")
			c.Pass(35 * time.Second)
			faults.set(2, tc.now)
			faults.set(1, tc.owner)
			a, err := c.Node(3).Act(t.Context(), wire.Action{Verb: cluster.Relocate, Service: "vm:a", Target: 2})
			if err != nil || a.Result != tc.want || a.Result != cluster.Success && !strings.Contains(a.Problem, tc.now) {
				t.Errorf("%+v: %+v, %v", tc, a, err)
			}
		})
	}
}
