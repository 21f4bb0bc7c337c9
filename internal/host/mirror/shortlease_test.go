package mirror_test

import (
	"testing"
	"time"

	"fangnetz/internal/testing/drbdtest"
)

func TestShortLeaseRestartsTheLostGuest(t *testing.T) {
	onSite(t, 2, 180, webAndDB, func(s site) {
		s.play("0 short-lease 1; 2 cord 2")
		s.wantNoWrites("db", 20*time.Second)
		time.Sleep(12 * time.Second)
		s.wantWrites(1, "web", "db")
		s.awaitRepair()
		s.wantNoRestart("web")
	})
}

func TestShortLeaseOutlastsANetworkRestart(t *testing.T) {
	onSite(t, 3, 180, webAndDB, func(s site) {
		s.play("0 short-lease 1; 2 isolate 2; 9 rejoin 2; 0 cable-in 2")
		s.awaitRepair()
		s.wantNoRestart(s.VMs...)
	})
}

// Node 1 counts node 2 as fenced long before outage_timeout, and so lists no replica. Node 2 has no guest, and is not reset.
func TestLapsedLeaseMakesAReplicaDoubtful(t *testing.T) {
	for name, meanwhile := range map[string]string{"with its cmand": "", "across a restart of cmand": "0 restart 2; "} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 2, 180, webAndDB, func(s site) {
				s.play("0 short-lease 1; 0 migrate 1; 20 stop-web 1; 10 isolate 2; 35 start-web 1; 10 stop-web 1; 5 rejoin 2; " + meanwhile + "15 cut 1; 30 start-web 2")
				if !s.DRBD.Lags(2, "web") {
					s.DRBD.Fail("node 1 has not written alone")
				}
				time.Sleep(30 * time.Second)
				if s.DRBD.Host(2).Guest("web") != drbdtest.NoGuest {
					s.DRBD.Fail("web runs on the old replica")
				}
			})
		})
	}
}
