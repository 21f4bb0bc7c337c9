package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestOnlyAPausedGuestWithAStaleHandleRestarts(t *testing.T) {
	for _, c := range []struct {
		protocol int
		fault    cluster.Fault
		kind     cluster.DiscrepancyKind
		want     remedy
	}{
		{NewestProtocol, cluster.FaultIO, cluster.DiskStale, restartGuest},
		{OldestProtocol, cluster.FaultIO, cluster.DiskStale, noRemedy},
		{NewestProtocol, cluster.FaultIO, "", noRemedy},
		{NewestProtocol, cluster.FaultIO, cluster.DiskReplaced, noRemedy},
		{NewestProtocol, cluster.FaultSuspended, cluster.DiskStale, noRemedy},
		{NewestProtocol, "", cluster.DiskStale, noRemedy},
		{NewestProtocol, "", cluster.GuestForgotten, noRemedy},
	} {
		m := members(t, c.protocol, "")
		s := m.Services["vm:a"]
		m.adopt(s, 1)
		m.Step(Impaired{Node: 1, Service: s.name, Op: s.LastOp, Fault: c.fault, Detail: "paused", Discrepancy: cluster.Discrepancy{Kind: c.kind}})
		if got, _ := m.remedy(s); got != c.want || m.incident(s) == nil {
			t.Errorf("%+v: the remedy is %v, and the incident %v", c, got, m.incident(s))
		}
		m.speak(OldestProtocol)
		if s.Impairment.Discrepancy != (cluster.Discrepancy{}) {
			t.Errorf("%+v: the discrepancy outlasts its protocol", c)
		}
	}
}
