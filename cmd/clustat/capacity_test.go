package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

func TestCapacityIsShown(t *testing.T) {
	st := cluster.Status{Manager: cluster.Manager{Running: true},
		Members:    []cluster.Member{{Name: "n1", ID: 1, Capacity: &cluster.Capacity{Usable: 100}}},
		Services:   []cluster.Service{{Name: "vm:db", Size: cluster.Size{Memory: 200}, AwaitsCapacity: true, Incident: &cluster.Incident{Kind: cluster.IncidentDown, Cause: "no room"}}},
		Violations: []cluster.Violation{{Group: "dns", Node: 1, Services: []string{"vm:a", "vm:b"}}}}
	var out strings.Builder
	renderJSON(&out, st, options{})
	out.WriteString(alarmList(alarm.Facts{Status: st}, options{}, 200))
	for _, want := range []string{`"usable_mib": 100`, `"memory_mib": 200`, `"group": "dns"`, "vm:db is down: no room.", "vm:a and vm:b run on n1"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("missing %s in\n%s", want, &out)
		}
	}
}
