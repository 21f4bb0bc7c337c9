package mirror_test

import (
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/testing/drbdtest"
)

// bootsWithoutDisk has node 1 boot without its volumes and without a carrier. Its address arrives later.
const bootsWithoutDisk = "0 disk-missing 1; 0 cut 1; 0 address-off 1; 0 cable-in 1; 20 up 1; 20 address-on 1"

// wantRefused fails unless node 2 refuses web, although DRBD there calls its old replica UpToDate.
func (s site) wantRefused() {
	s.wantNoWrites("web", 2*time.Minute)
	state := s.DRBD.Host(2).State("web")
	if !s.DRBD.Lags(2, "web") || state.Disk != drbd.UpToDate || state.PeerDisk != drbd.Diskless {
		s.DRBD.Fail("node 2 has no old replica beside a peer without a disk: %+v", state)
	}
	if m := s.Service(2, "vm:web").Mirrors; len(m) != 1 || m[0].GoodCopies != 0 {
		s.DRBD.Fail("the mirrors of web are %+v; want no good copy", m)
	}
	s.wantAlarm(2, "vm:web waits for its newest data.* on node2 may be old, and the other node has no disk; if that disk is lost for good, run 'drbdadm primary --force web'")
	const objection = "the other node has no disk; run drbdadm attach web there"
	if got := s.DRBD.Host(2).Objection("web"); !strings.HasSuffix(got, objection) {
		s.DRBD.Fail("the objection is %q; want %q", got, objection)
	}
}

// In each case, web writes alone on node 1, which then loses its disk.
func TestPeerWithoutDiskConfirmsNothing(t *testing.T) {
	const stopped = "60 disk-fails 1; 5 stop-web 1; 10 up 2; 0 cable-in 2; 40 start-web 2"
	for name, schedule := range map[string]string{
		"it is outdated":                     "0 cable-out 1; 30 cut 1; " + bootsWithoutDisk,
		"it was shut down":                   "0 shutdown 2; 60 cut 1; " + bootsWithoutDisk + "; 0 up 2",
		"it was fenced":                      "0 cut 2; 60 cut 1; " + bootsWithoutDisk + "; 0 up 2",
		"cmand restarts":                     "0 cable-out 1; 30 cut 1; " + bootsWithoutDisk + "; 20 restart 2",
		"the disk fails while it is off":     "0 shutdown 2; " + stopped,
		"the disk fails while it is cut off": "0 cable-out 2; " + stopped,
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 40, webAndDB, func(s site) {
				s.play(schedule)
				s.wantRefused()
				s.play("0 disk-works 1; 30 start-web 1")
				s.awaitRepair()
			})
		})
	}
}

// Node 2 stalls as the target of a migration, whose paused QEMU keeps it Primary until it meets node 1 again.
func TestLeftoverPrimaryConfirmsNothing(t *testing.T) {
	onSite(t, 1, 180, []string{"web"}, func(s site) {
		s.DRBD.NoticeLate()
		s.play("0 migrate 2; 1 freeze 2; 15 disk-fails 1; 0 stop-web 1")
		if err := s.DRBD.Host(2).SetGuest("web", drbdtest.Paused); err != nil {
			s.DRBD.Fail("node 2 is not Primary: %v", err)
		}
		s.play("5 thaw 2")
		s.wantRefused()
	})
}

// The guests need the disk of node 2 while they run on node 1, and after they have moved.
func TestFailedDiskStopsNoGuest(t *testing.T) {
	onSite(t, 1, 40, webAndDB, func(s site) {
		s.play("0 disk-fails 1; 10 restart 2; 20 stop-web 1; 10 start-web 2")
		time.Sleep(10 * time.Second)
		s.wantWrites(2, s.VMs...)
		s.wantAlarm(1, "vm:web has only one good copy, on node2: .* has lost a disk")
		s.play("0 disk-blank 1")
		s.awaitRepair()
	})
}

// One forced promotion is enough, also for later starts.
func TestAdministratorEndsTheDoubt(t *testing.T) {
	for name, schedule := range map[string]string{
		"it is outdated": "0 cable-out 1; 30 cut 1; " + bootsWithoutDisk,
		"it is listed":   "0 isolate 2; 15 disk-fails 1; 0 stop-web 1; 5 rejoin 2; 0 cable-in 2; 20 start-web 2",
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 40, []string{"web"}, func(s site) {
				s.play(schedule)
				s.wantRefused()
				s.DRBD.Host(2).Accept("web")
				s.play("1 start-web 2")
				time.Sleep(time.Minute)
				s.wantWrites(2, "web")
				s.play("0 stop-web 2; 10 start-web 2")
				time.Sleep(10 * time.Second)
				s.wantWrites(2, "web")
			})
		})
	}
}

// The next cmand finds the resources up, but without their disks and their connections.
func TestLateDiskIsAttachedAfterARestart(t *testing.T) {
	onSite(t, 1, 40, webAndDB, func(s site) {
		s.play("0 disk-missing 1; 0 cut 1; 20 up 1; 10 restart 1")
		if state := s.DRBD.Host(1).State("web"); state.Disk != drbd.Diskless {
			s.DRBD.Fail("node 1 has %+v; want no disk", state)
		}
		time.Sleep(10 * time.Second)
		s.awaitRepair()
	})
}
