package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestQuorum(t *testing.T) {
	for quorate, want := range map[bool]int{true: 0, false: 1} {
		h := Host{Conf: &conf.Config{}, Node: &conf.Node{Name: "a"}}
		h.Status = func(context.Context) (cluster.Status, error) { return cluster.Status{Quorate: quorate}, nil }
		if got := examine(t.Context(), h, []check{{"quorum", localAlarms}}, time.Minute).Findings; len(got) != want {
			t.Errorf("quorate = %v: %v", quorate, got)
		}
	}
}

func TestQuorumNamesTheLocalProblem(t *testing.T) {
	const problem = "b may have run the cluster more recently"
	h := Host{Conf: &conf.Config{}, Node: &conf.Node{Name: "a"}}
	h.Status = func(context.Context) (cluster.Status, error) {
		return cluster.Status{Members: []cluster.Member{{Local: true, Problem: problem}, {Problem: "other"}}}, nil
	}
	got := fmt.Sprint(examine(t.Context(), h, []check{{"quorum", localAlarms}}, time.Minute).Findings)
	if !strings.Contains(got, problem) || strings.Contains(got, "network") {
		t.Errorf("findings = %s, want %q as the only cause", got, problem)
	}
}

func TestLinkThatHasJustComeUp(t *testing.T) {
	for name, c := range map[string]struct {
		links    []bool
		err      error
		findings int
	}{
		"up":        {links: []bool{true, true}},
		"down":      {links: []bool{true, false}, findings: 1},
		"unknown":   {findings: 1},
		"no answer": {err: context.DeadlineExceeded, findings: 1},
	} {
		h := Host{Conf: &conf.Config{}, Node: &conf.Node{Name: "a"}}
		h.Status = func(context.Context) (cluster.Status, error) {
			return cluster.Status{Quorate: true, LinksDown: []cluster.Link{{Node: 2, Number: 1}}}, nil
		}
		h.Membership = func(context.Context) (cluster.VoteTable, error) {
			return cluster.VoteTable{Nodes: []cluster.Voter{{ID: 2, Links: c.links}, {ID: 3, Links: []bool{true, true}}}}, c.err
		}
		if got := examine(t.Context(), h, []check{{"quorum", localAlarms}}, time.Minute).Findings; len(got) != c.findings {
			t.Errorf("%s: findings = %v; want %d", name, got, c.findings)
		}
	}
}

func TestUnusedQuorumDisk(t *testing.T) {
	for _, voting := range []bool{false, true} {
		device := cluster.QuorumDevice{Kind: cluster.DeviceDisk, Voting: voting, Problem: "no device", Disk: &cluster.DiskStatus{Unused: true}}
		h := Host{Conf: &conf.Config{}, Node: &conf.Node{Name: "a"}}
		h.Status = func(context.Context) (cluster.Status, error) {
			return cluster.Status{Quorate: true, Device: &device}, nil
		}
		got := examine(t.Context(), h, []check{{"quorum", localAlarms}}, time.Minute).Findings
		if len(got) != 1 || got[0].Severity != cluster.FoundWarning || !strings.Contains(got[0].Action, "two_node applies") {
			t.Errorf("voting = %v: %v; want one warning that two_node applies", voting, got)
		}
	}
}

func TestShortLease(t *testing.T) {
	for want, lease := range map[string]cluster.ShortLease{
		"":                                 {InForce: true},
		"is not active, so the failover":   {Problem: "no direct cable"},
		"active, but a node has only soft": {InForce: true, PowerOnly: true},
	} {
		h := Host{Conf: &conf.Config{QuorumDisk: &conf.QuorumDisk{Witness: true}}, Node: &conf.Node{Name: "a"}}
		h.Status = func(context.Context) (cluster.Status, error) {
			return cluster.Status{Device: &cluster.QuorumDevice{Disk: &cluster.DiskStatus{ShortLease: lease}}}, nil
		}
		found := examine(t.Context(), h, []check{{"witness", shortLease}}, time.Minute).Findings
		if got := fmt.Sprint(found); (len(found) == 0) != (want == "") || !strings.Contains(got, want) || !strings.Contains(got, lease.Problem) {
			t.Errorf("%+v: findings = %s; want %q", lease, got, want)
		}
	}
}

func TestMissingWitness(t *testing.T) {
	three := []conf.Node{{ID: 1, Votes: 1}, {ID: 2, Votes: 1}, {ID: 3, Votes: 1}}
	for c, want := range map[*conf.Config]bool{
		{Nodes: three}: true,
		{Nodes: three, QuorumDisk: &conf.QuorumDisk{Witness: true}}: false,
		{Nodes: three, Arbiter: &conf.Arbiter{}}:                    false,
	} {
		found := examine(t.Context(), Host{Conf: c, Node: &three[0]}, []check{{"witness", missingWitness}}, time.Minute).Findings
		if advised := strings.Contains(fmt.Sprint(found), "ccs --setwitness"); advised != want {
			t.Errorf("%+v: findings = %v; want the advice: %v", c, found, want)
		}
	}
}
