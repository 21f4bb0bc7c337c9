package mirror_test

import (
	"testing"
	"time"
)

// Node 2 remains a member, but cannot outdate its replica.
func TestGuestWaitsForTheFencingOfAMember(t *testing.T) {
	for _, fault := range []string{"fence-fails", "fence-hangs", "fence-late"} {
		t.Run(fault, func(t *testing.T) {
			onSite(t, 1, 40, []string{"web"}, func(s site) {
				s.play("0 " + fault + " 2; 0 disk-hangs 2; 0 cable-out 2")
				s.wantNoWrites("web", 90*time.Second)
				s.play("0 fence-works 2")
				time.Sleep(time.Minute)
				s.wantWrites(1, "web")
				if s.DRBD.Host(2).On() {
					s.DRBD.Fail("node 2 was not fenced")
				}
				s.awaitRepair()
				s.wantNoRestart("web")
			})
		})
	}
}
