package main

import (
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

func TestPrefer(t *testing.T) {
	r := newPair(t)
	r.want(0, "--prefer web n1 --dry-run", "domain (none) -> prefer-n1", "Nothing was changed", "does not move now")
	r.want(1, "--prefer web", "SERVICE NODE")
	r.want(1, "--prefer web n9", "n9")
	r.want(1, "--prefer vm:wbe n1", "has no vm:wbe")
	r.want(1, "-f file --prefer web n1", "does not accept -f")
	r.wantSteps()

	r.want(0, "--prefer vm:web n1", "Activated version 2.", "It migrates to n1 when", "clusvcadm --migrate vm:web -m n1")
	r.want(0, "--prefer vm:web n1", "No change.", "clusvcadm --migrate")
	r.want(0, "--prefer vm:web n2", "Activated version 3.", "already runs on n2")
	r.wantSteps("update", "update")

	r.dryRun = wire.Answer{Result: cluster.Failure, Problem: "n1 has no bridge br0"}
	r.want(0, "--prefer web n1", "cannot move to n1 at present: n1 has no bridge br0")
	if got := strings.Count(r.active(), "<failoverdomain "); got != 2 {
		t.Errorf("the configuration has %d domains; want one for each node:\n%s", got, r.active())
	}
	r.faults = []string{"join n2"}
	r.services[0].Owner = 1
	r.want(0, "--prefer web n2", "Activated version 5.", "n2 is offline")
	r.services[0] = cluster.Service{Name: "vm:web", State: cluster.Disabled}
	r.want(0, "--prefer web n1", "is disabled", "clusvcadm --start vm:web -m n1")
}

func TestPreferStartsNoStoppedService(t *testing.T) {
	r := newPair(t)
	r.history[0] = strings.Replace(r.active(), "</rm>", `<vm name="db"/></rm>`, 1)
	r.services = append(r.services, cluster.Service{Name: "vm:db", State: cluster.Stopped})
	r.want(1, "--prefer web n1", "vm:db is stopped but not disabled", "add -i")
	r.wantSteps()
	r.want(0, "--prefer db n1 -i", "WILL BE STARTED", "first choice")
	r.services[1].Incident = &cluster.Incident{} // no node can run it
	r.want(0, "--prefer web n1", "Activated", "failback_delay of 600 s")
}

func TestPreferNamesAPendingReturn(t *testing.T) {
	r := newPair(t)
	r.services[0].PendingMove = &cluster.PendingMove{Cause: cluster.MoveForReturn, Target: 1}
	r.want(0, "--prefer web n2", "already runs on n2", "still returns to n1")
}

func TestPreferSaysWhatAFailbackDoes(t *testing.T) {
	r := newPair(t)
	r.history[0] = strings.Replace(r.active(), "</rm>", `<failoverdomains><failoverdomain name="d" nofailback="1"><failoverdomainnode name="n2"/>`+
		`</failoverdomain></failoverdomains><service name="db"/><vm name="sticky" domain="d"/></rm>`, 1)
	r.services = []cluster.Service{{Name: "service:db", State: cluster.Started, Owner: 2}, {Name: "vm:sticky", State: cluster.Started, Owner: 2}}
	r.want(0, "--prefer db n1", "is stopped, and started on n1", "clusvcadm --relocate service:db -m n1")
	r.want(0, "--prefer sticky n1", "has nofailback", "clusvcadm --migrate")
}
