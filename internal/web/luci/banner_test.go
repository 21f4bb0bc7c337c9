package luci

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// What failed and does not run is said on every page, and what was recovered too.
func TestBannersOfFailures(t *testing.T) {
	failure := &cluster.ResourceFailure{Resource: "script:a", Operation: "start", Node: 1}
	for want, s := range map[string]cluster.Service{
		"service:a is down: no disk.":                                 {State: cluster.Stopped, Incident: &cluster.Incident{Kind: cluster.IncidentDown, Cause: "no disk"}},
		"service:a is impaired: paused, I/O error.":                   {State: cluster.Started, Incident: &cluster.Incident{Kind: cluster.IncidentImpaired, Cause: "paused, I/O error"}},
		"service:a is degraded: script:b failed.":                     {State: cluster.Started, Incident: &cluster.Incident{Kind: cluster.IncidentDegraded, Cause: "script:b failed"}},
		"service:a was recovered: start of script:a failed on node1.": {State: cluster.Started},
		"": {State: cluster.Disabled},
	} {
		s.Name, s.Failure = "service:a", failure
		now := time.Now()
		p := picture{received: now}
		p.Status = cluster.Status{Quorate: true, Members: []cluster.Member{{Name: "node1", ID: 1, Online: true, Manager: true}},
			Services: []cluster.Service{s}}
		all := ""
		for _, b := range banners(p, now) {
			all += b.Text + "\n"
		}
		if !strings.HasPrefix(all, want) || (all == "") != (want == "") {
			t.Errorf("%s: %q; want %q", s.State, all, want)
		}
	}
}
