package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestCapacityIsShown(t *testing.T) {
	st := cluster.Status{Manager: cluster.Manager{Running: true},
		Members:    []cluster.Member{{Name: "n1", ID: 1, Capacity: &cluster.Capacity{Usable: 100}}},
		Services:   []cluster.Service{{Name: "vm:db", Size: cluster.Size{Memory: 200}, AwaitsCapacity: true, Incident: &cluster.Incident{Kind: cluster.IncidentDown, Cause: "no room"}}},
		Violations: []cluster.Violation{{Group: "dns", Node: 1, Services: []string{"vm:a", "vm:b"}}}}
	var out strings.Builder
	renderJSON(&out, st, options{})
	out.WriteString(incidentHint(st, options{}) + placementHint(st))
	for _, want := range []string{`"usable_mib": 100`, `"memory_mib": 200`, `"group": "dns"`, "vm:db is down: no room.", "vm:a and vm:b run on n1"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("missing %s in\n%s", want, &out)
		}
	}
}

func TestIncidentHint(t *testing.T) {
	var st cluster.Status
	for _, name := range strings.Split("abcdefghijklm", "") {
		st.Services = append(st.Services, cluster.Service{Name: "vm:" + name, Incident: &cluster.Incident{Kind: cluster.IncidentImpaired, Cause: "paused"}})
	}
	if got := incidentHint(st, options{}); !strings.HasSuffix(got, "vm:j is impaired: paused.\n3 more services have incidents; see clustat --json.\n") {
		t.Errorf("the hint for 13 incidents is\n%s", got)
	}
	if got, want := incidentHint(st, options{service: new("vm:m")}), "vm:m is impaired: paused.\n"; got != want {
		t.Errorf("the hint for -s vm:m is %q; want %q", got, want)
	}
}
