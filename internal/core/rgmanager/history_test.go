package rgmanager

import (
	"testing"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

func TestOnlyAnAutomaticStartBecomesAnAdoption(t *testing.T) {
	rated := reason.New(whyRated, "node1", "best")
	found := reason.Combine(reason.And, rated, reason.New(whyFoundOn, "node2"))
	for _, c := range []struct {
		job   job
		what  cluster.EntryKind
		found bool
	}{
		{job{Kind: start, Why: found}, cluster.EntryAdopt, true},
		{job{Kind: start, Why: rated}, cluster.EntryStart, false},
		{job{Kind: enable, Why: found, Request: &Request{Verb: cluster.Enable}}, cluster.Enable.Entry(), true},
		{job{Kind: recovery, Why: found}, cluster.EntryRecover, false},
	} {
		if what, _ := c.job.outcome(cluster.Success); what != c.what || c.job.foundRunning() != c.found {
			t.Errorf("%s, %s: the entry is %s, found %t; want %s, %t", c.job.Kind, c.job.Why, what, c.job.foundRunning(), c.what, c.found)
		}
	}
}
