package luci

import (
	"slices"
	"testing"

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
	}
	for version, want := range []string{"", "", "root@node2", "root@node1", ""} {
		if got := author(past, version); got != want {
			t.Errorf("author(%d) = %q; want %q", version, got, want)
		}
	}
}

func TestEntryWording(t *testing.T) {
	p := twoMembers()
	adopted := cluster.Entry{Service: "vm:a", What: "start", To: 2,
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
