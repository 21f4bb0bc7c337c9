package mirror_test

import (
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

func TestGuestsRunWithoutTheAddress(t *testing.T) {
	for name, schedule := range map[string]string{
		"failover":                 "0 cut 2; 0 address-off 1",
		"failover and restart":     "0 cut 2; 0 address-off 1; 40 restart 1; 10 stop-web 1; 10 start-web 1",
		"failover in a migration":  "0 migrate 2; 1 cut 2; 0 address-off 1; 40 stop-web 1; 10 start-web 1",
		"boot with the newer data": "0 cut 2; 0 address-off 1; 40 cut 1; 10 up 1",
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 40, webAndDB, func(s site) {
				s.play(schedule)
				time.Sleep(90 * time.Second)
				s.wantWrites(1, "web", "db")
				if m := s.Service(1, "vm:web").Mirrors; len(m) != 1 || m[0].State != cluster.MirrorDisconnected {
					s.DRBD.Fail("the mirrors are %+v; want a disconnected one", m)
				}
				s.awaitRepair()
			})
		})
	}
}

// The carrier of a direct cable comes and goes while the peer boots.
func TestBriefLossOfTheAddress(t *testing.T) {
	for delay := range 3 {
		onSite(t, 1, 40, webAndDB, func(s site) {
			s.play("0 cut 2")
			time.Sleep(time.Duration(30+delay) * time.Second)
			s.play("0 address-off 1; 1 address-on 1")
			s.awaitRepair()
		})
	}
}

func TestDisconnectOutlastsALossOfTheAddress(t *testing.T) {
	for _, id := range []cluster.NodeID{1, 2} {
		onSite(t, 1, 40, webAndDB, func(s site) {
			s.DRBD.Host(id).Disconnect("db")
			s.play("30 address-off 1; 0 address-off 2; 30 address-on 1; 0 address-on 2")
			time.Sleep(time.Minute)
			if !s.DRBD.Host(id).State("db").StandAlone || !s.DRBD.Healed("web") {
				s.DRBD.Fail("want db StandAlone on node %d, and web in sync", id)
			}
		})
	}
}
