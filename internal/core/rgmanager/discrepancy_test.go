package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestOnlyAPausedGuestWithAStaleHandleRestarts(t *testing.T) {
	for _, c := range []struct {
		fault cluster.Fault
		kind  cluster.DiscrepancyKind
		want  remedy
	}{
		{cluster.FaultIO, cluster.DiskStale, restartGuest},
		{cluster.FaultIO, "", noRemedy},
		{cluster.FaultIO, cluster.DiskReplaced, noRemedy},
		{cluster.FaultSuspended, cluster.DiskStale, noRemedy},
		{"", cluster.DiskStale, noRemedy},
		{"", cluster.GuestForgotten, noRemedy},
	} {
		m := members(t, NewestProtocol, "")
		s := m.Services["vm:a"]
		m.adopt(s, 1)
		m.Step(Impaired{Node: 1, Service: s.name, Op: s.LastOp, Fault: c.fault, Detail: "paused", Discrepancy: cluster.Discrepancy{Kind: c.kind}})
		if got, _ := m.remedy(s); got != c.want || m.incident(s) == nil {
			t.Errorf("%+v: the remedy is %v, and the incident %v", c, got, m.incident(s))
		}
	}
}
