package luci

import (
	"slices"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

func twoMembers() (p picture) {
	p.Status.Members = []cluster.Member{{ID: 1, Name: "host1.example.com"}, {ID: 2, Name: "host2.example.com"}}
	return p
}

func TestFreezeDoesNotInterruptTheTimeLine(t *testing.T) {
	p := twoMembers()
	p.Status.Services = []cluster.Service{{Name: "vm:a", Owner: 2}}
	got, _ := p.stays([]cluster.Entry{
		{Service: "vm:a", What: "freeze", From: 1, Began: 10, Ended: 10},
		{Service: "vm:a", What: "unfreeze", From: 1, Began: 20, Ended: 20},
		{Service: "vm:a", What: "migrate", From: 1, To: 2, Began: 50, Ended: 60},
	}, 0, 100)
	if want := []stay{{"vm:a", 1, 0, 60}, {"vm:a", 2, 60, 100}}; !slices.Equal(got, want) {
		t.Errorf("stays = %v; want %v", got, want)
	}
}

func TestAuthorIsMatchedByVersion(t *testing.T) {
	past := []cluster.Entry{
		{What: "update", By: "root@node2", Reason: "version 1 to 2", Ended: 1000},
		{What: "update", By: "root@node1", Reason: "version 2 to 3, node3: disk full", Result: cluster.Warning, Ended: 4000},
		{What: "update", By: "root@node3", Reason: "version 3 to 4: refused", Result: cluster.Failure, Ended: 5000},
		{What: "update", By: "root@node4", Reason: "any wording", Version: 5, Ended: 6000},
	}
	for version, want := range []string{"", "", "root@node2", "root@node1", "", "root@node4"} {
		if got := author(past, version); got != want {
			t.Errorf("author(%d) = %q; want %q", version, got, want)
		}
	}
}

func TestEntryWording(t *testing.T) {
	p := twoMembers()
	adopted := cluster.Entry{Service: "vm:a", What: "start", To: 2, Found: true,
		Reason: "host1.example.com is rated best (host2.example.com: has more services); found on host2.example.com"}
	for want, e := range map[string]cluster.Entry{
		"already running on host2": adopted,
		"bmc3: unable to obtain correct plug status": {What: "fence", Result: cluster.Failure,
			Reason: `method "power", device "bmc3", agent fence_ipmilan: 2026-01-01 10:00:00,000 ERROR: Failed: Unable to obtain correct plug status` + "\n\nusage"},
		"pdu: SNMP timed out": {What: "fence", Result: cluster.Failure, Reason: `method "1", device "pdu": SNMP timed out`},
		"quorum lost":         {What: "quorum", Result: cluster.NoQuorum, Reason: "dissolved"},
		"Failure: no disk":    {What: "start", Result: cluster.Failure, Reason: "no disk"},
		"Failure":             {What: "stop", Result: cluster.Failure},
		"formed":              {What: "quorum", Reason: "formed"},
	} {
		if got := p.Reason(e); got != want {
			t.Errorf("Reason(%+v) = %q; want %q", e, got, want)
		}
	}
	if got := p.why([]cluster.Entry{adopted, {What: "freeze"}}); got != "already running on host2" {
		t.Errorf("why = %q", got)
	}
	if got := p.Way(cluster.Entry{What: "drain", To: 4, NodeName: "host4"}); got != "host4" {
		t.Errorf("a removed node is shown as %q; want host4", got)
	}
	if got := cluster.Stop.Info().Help; got != "Stops the service until a node joins or leaves, or cluster.conf changes." {
		t.Errorf("stop is explained as %q", got)
	}
}

func TestFaultIsMarkedOnlyWhereItHappened(t *testing.T) {
	p := twoMembers()
	p.Status.Services = []cluster.Service{{Name: "vm:a", Owner: 2}}
	past := []cluster.Entry{
		{Service: "vm:a", What: "start", To: 1, Began: 1000, Ended: 2000},
		{Service: "vm:a", What: "migrate", From: 1, To: 2, Began: 3000, Ended: 4000},
		{Service: "vm:a", What: "enable", By: "root", From: 2, To: 2, Began: 5000, Ended: 5001, Result: cluster.AlreadyRunning},
		{Service: "vm:a", What: "migrate", By: "root", From: 2, To: 1, Began: 6000, Ended: 7000, Result: cluster.Failure},
	}
	var faults []int
	for _, r := range p.timeLine(past, "vm:a", time.UnixMilli(8000)).Rows {
		faults = append(faults, len(r.Faults))
	}
	if !slices.Equal(faults, []int{1, 0}) {
		t.Errorf("the nodes have %v fault marks; want one, for the migration to host1", faults)
	}
}

func TestSinceIsTheArrival(t *testing.T) {
	moves := arrivals{}.with([]cluster.Entry{
		{Service: "vm:a", What: "migrate", From: 1, To: 2, Began: 19000, Ended: 20000},
		{Service: "vm:a", What: "enable", By: "root", From: 1, To: 2, Began: 30000, Ended: 30000, Result: cluster.AlreadyRunning},
	})
	for want, s := range map[int64]cluster.Service{20: {Owner: 2, LastTransition: 10}, 40: {Owner: 2, LastTransition: 40}, 10: {Owner: 1, LastTransition: 10}} {
		if s.Name = "vm:a"; moves.since(s) != want {
			t.Errorf("since(%+v) = %d; want %d", s, moves.since(s), want)
		}
	}
}

func TestEnablingARunningVMMovesNothing(t *testing.T) {
	p := twoMembers()
	p.Status.Services = []cluster.Service{{Name: "vm:a", Owner: 2}}
	for _, target := range []cluster.NodeID{0, 1} {
		past := []cluster.Entry{
			{Service: "vm:a", What: "migrate", By: "alice", From: 1, To: 2, Began: 50, Ended: 60},
			{Service: "vm:a", What: "enable", By: "bob", From: 2, To: target, Began: 70, Ended: 70},
		}
		if got, _ := p.stays(past, 0, 100); !slices.Equal(got, []stay{{"vm:a", 1, 0, 60}, {"vm:a", 2, 60, 100}}) || p.why(past) != "migrate by alice" {
			t.Errorf("target %d: stays = %v, why = %q", target, got, p.why(past))
		}
	}
}

func TestPostponedMoveLeavesTheVMInPlace(t *testing.T) {
	p := twoMembers()
	p.Status.Services = []cluster.Service{{Name: "vm:a", Owner: 2, State: cluster.Started}}
	got, _ := p.stays([]cluster.Entry{
		{Service: "vm:a", What: "postpone", From: 1, To: 2, Began: 10, Ended: 10},
		{Service: "vm:a", What: "drain", From: 1, To: 2, Began: 50, Ended: 60},
	}, 0, 100)
	if want := []stay{{"vm:a", 1, 0, 60}, {"vm:a", 2, 60, 100}}; !slices.Equal(got, want) {
		t.Errorf("stays = %v; want %v", got, want)
	}
}

// A host that returns reports what its watchdog has killed, long after the VM has restarted elsewhere.
func TestLateReportOfAKillIsNoOutage(t *testing.T) {
	p := twoMembers()
	p.Status.Services = []cluster.Service{{Name: "vm:a", Owner: 2, State: cluster.Started}}
	past := []cluster.Entry{
		{Service: "vm:a", What: "recover", From: 1, To: 2, Began: 10, Ended: 20},
		{Service: "vm:a", What: "destroy", From: 1, Began: 50, Ended: 50, Reason: "forced power-off"},
	}
	if got := p.why(past); got != "recover by cmand" {
		t.Errorf("why = %q; want the recovery", got)
	}
	past = append(past, cluster.Entry{Service: "vm:a", What: "migrate", From: 2, To: 1, Began: 70, Ended: 80})
	p.Status.Services[0].Owner = 1
	got, _ := p.stays(past, 0, 100)
	if want := []stay{{"vm:a", 1, 0, 10}, {"vm:a", 2, 20, 80}, {"vm:a", 1, 80, 100}}; !slices.Equal(got, want) {
		t.Errorf("stays = %v; want %v", got, want)
	}
}
