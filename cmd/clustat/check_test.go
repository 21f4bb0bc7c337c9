package main

import (
	"context"
	"errors"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/alarmtest"
	"fangnetz/internal/testing/wiretest"
)

type checked struct {
	wire.Backend
	wire.Inspector
	st     cluster.Status
	report cluster.Protection
	err    error
}

func (c *checked) Status(context.Context) (cluster.Status, error)         { return c.st, nil }
func (c *checked) Protection(context.Context) (cluster.Protection, error) { return c.report, c.err }

func TestCheck(t *testing.T) {
	incident := func(kind cluster.IncidentKind) func(*checked) {
		return func(c *checked) { c.st.Services[0].Incident = &cluster.Incident{Kind: kind, Cause: "a|b\nc"} }
	}
	guest := func(name string, running bool) func(*checked) {
		return func(c *checked) {
			c.st.Members[1].Capacity = &cluster.Capacity{Unmanaged: []cluster.Guest{{Name: name, Running: running}}}
		}
	}
	disk := func(voting bool, problem string, visible ...cluster.NodeID) func(*checked) {
		return func(c *checked) {
			c.st.Device = &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Name: "/w", Voting: voting, Problem: problem, Disk: &cluster.DiskStatus{Visible: visible}}
		}
	}
	line := regexp.MustCompile(`^CLUSTER [A-Z]+ - [^|\n]+ \|( \w+=(\d+|U);;;0;\d+){4}\n$`)
	for _, tc := range []struct {
		change func(*checked)
		status int
		want   string
	}{
		{func(*checked) {}, 0, "OK - 2 of 2 nodes online, 1 of 2 services started | nodes_online=2;;;0;2 services_started=1;;;0;2 incidents=0;;;0;2 unprotected=0;;;0;2"},
		{incident(cluster.IncidentDegraded), 1, "WARNING - vm:a is degraded: a/b c"},
		{func(c *checked) {
			c.report.Risks = []cluster.Risk{{Node: "n1", Services: []string{"vm:a"}, Cause: "no room"}}
		}, 1, "unprotected=1"},
		{func(c *checked) { c.report.FenceUnproven = []string{"n1"} }, 0, "unproven that fencing hits the right machine: n1 |"},
		{func(c *checked) { c.report.FencedOnlyByBMC = []string{"n1"} }, 0, "needs a BMC with power: n1 |"},
		{func(c *checked) { c.report.Defects = []cluster.Defect{{Kind: cluster.DefectWiring, Text: "swapped"}} }, 2, "CRITICAL - swapped"},
		{func(c *checked) { c.report.Defects = []cluster.Defect{{Kind: cluster.DefectMigration, Text: "closed"}} }, 1, "WARNING - closed"},
		{guest("x", true), 1, "WARNING - x would not fail over: running, but not in cluster.conf | nodes_online=2;;;0;2 services_started=1;;;0;2 incidents=0;;;0;2 unprotected=1;;;0;3"},
		{guest("x", false), 0, "unprotected=0;;;0;2"},
		{guest("a", true), 0, "unprotected=0;;;0;2"}, // it has just been added to cluster.conf
		{func(c *checked) { c.report.RunningDisabled = []string{"vm:b"} }, 1, "WARNING - vm:b would not fail over: it is disabled, but was last seen running"},
		{func(c *checked) { c.report.Pinned = []string{"vm:a"} }, 0, "started; allowed on one node only: vm:a |"},
		{func(c *checked) { c.st.Members[1].Online = false }, 1, "WARNING - n2 is offline"},
		{disk(true, "", 1, 2), 0, "OK - 2 of 2 nodes online"},
		{disk(false, "it is a copy", 1), 1, "WARNING - the quorum disk /w does not vote: it is a copy |"},
		{disk(true, "I/O hangs", 1, 2), 1, "WARNING - the quorum disk /w has a fault: I/O hangs |"},
		{disk(true, "", 1), 1, "WARNING - n2 is not active on the quorum disk /w |"},
		{incident(cluster.IncidentImpaired), 2, "CRITICAL - vm:a is impaired"},
		{func(c *checked) { c.st.Quorate, c.err = false, errors.New("no quorum") }, 2, "CRITICAL - this node has no quorum"},
		{func(c *checked) { c.err = errors.New("busy") }, 3, "UNKNOWN - no protection report"},
	} {
		c := &checked{st: cluster.Status{Quorate: true,
			Members:  []cluster.Member{{ID: 1, Name: "n1", Configured: true, Online: true, Manager: true}, {ID: 2, Name: "n2", Configured: true, Online: true, Manager: true}},
			Services: []cluster.Service{{Name: "vm:a", State: cluster.Started}, {Name: "vm:b", State: cluster.Disabled}}}}
		tc.change(c)
		wiretest.Serve(t, c, false)
		var out strings.Builder
		if status := run([]string{"clustat", "--check"}, &out, &out); status != tc.status || !strings.Contains(out.String(), tc.want) || !line.MatchString(out.String()) {
			t.Errorf("exit status %d, %q; want %d, %q", status, &out, tc.status, tc.want)
		}
	}
	t.Setenv("CMAND_SOCKET", t.TempDir()+"/none")
	for _, args := range []string{"--check -z", "-Q --check", "--check -s web"} {
		var out strings.Builder
		if status := run(strings.Fields("clustat "+args), &out, &out); status != 3 || !regexp.MustCompile(`^CLUSTER UNKNOWN - .*\n$`).MatchString(out.String()) {
			t.Errorf("%s without cmand: exit status %d, %q", args, status, &out)
		}
	}
}

func TestCheckWithoutCmand(t *testing.T) {
	socket := t.TempDir() + "/s"
	t.Setenv("CMAND_SOCKET", socket)
	wantCritical := func(state string) {
		var out strings.Builder
		c := &command{stdout: &out, timeout: 20 * time.Millisecond}
		if status := c.check(t.Context()); status != 2 || !strings.HasPrefix(out.String(), "CLUSTER CRITICAL - cannot contact cmand") {
			t.Errorf("cmand is %s: exit status %d, %q", state, status, &out)
		}
	}
	wantCritical("stopped")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	wantCritical("hung")
	l.SetUnlinkOnClose(false)
	l.Close()
	wantCritical("killed")
	if got := severityOf(&net.OpError{Err: syscall.EACCES}); got != checkUnknown {
		t.Errorf("a denied permission is %v", got)
	}
}

func TestEveryAlarm(t *testing.T) {
	alarmtest.Each(t, func(t *testing.T, f alarm.Facts, a alarm.Alarm) {
		alarmtest.Serve(t, f)
		var out strings.Builder
		want := map[alarm.Severity]int{alarm.Warning: 1, alarm.Critical: 2, alarm.Unknown: 3}[a.Severity]
		if status := run([]string{"clustat", "--check"}, &out, &out); status != want || strings.Count(out.String(), a.Text) != 1 {
			t.Errorf("exit status %d, %q; want %d, %q", status, &out, want, a.Text)
		}
	})
}
