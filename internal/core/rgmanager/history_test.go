package rgmanager

import (
	"testing"

	"fangnetz/internal/core/reason"
)

func TestOnlyAnAutomaticStartBecomesAnAdoption(t *testing.T) {
	rated := reason.New(whyRated, "node1", "best")
	found := reason.Combine(reason.And, rated, reason.New(whyFoundOn, "node2"))
	for _, c := range []struct {
		job  job
		want bool
	}{
		{job{Kind: start, Why: found}, true},
		{job{Kind: start, Why: rated}, false},
		{job{Kind: enable, Why: found, Request: &Request{}}, false},
		{job{Kind: recovery, Why: found}, false},
	} {
		if got := c.job.foundRunning(); got != c.want {
			t.Errorf("foundRunning(%s, %s) = %t; want %t", c.job.Kind, c.job.Why, got, c.want)
		}
	}
}
