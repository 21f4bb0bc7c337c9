package mirror_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/drbdtest"
)

// onSite runs a test with several seeds, which decide when DRBD notices a loss.
func onSite(t *testing.T, seeds uint64, outageTimeout int, vms []string, test func(site)) {
	t.Helper()
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			if failure := withSite(t, seed, outageTimeout, vms, test); failure != "" {
				t.Fatalf("seed %d: %s", seed, failure)
			}
		})
	}
}

// wantWrites fails unless the guests make progress on a node.
func (s site) wantWrites(id cluster.NodeID, vms ...string) {
	for _, vm := range vms {
		if !writes(s.DRBD, vm) || s.DRBD.Host(id).Guest(vm) != drbdtest.Writing {
			s.DRBD.Fail("%s does not write on node %d", vm, id)
		}
	}
}

// wantNoWrites fails if a guest writes within that time.
func (s site) wantNoWrites(vm string, d time.Duration) {
	before := s.DRBD.Written(vm)
	time.Sleep(d)
	if s.DRBD.Written(vm) != before {
		s.DRBD.Fail("%s has written", vm)
	}
}

func (s site) wantNoRestart(vms ...string) {
	for _, vm := range vms {
		if _, starts := s.World.Running(vm); starts != 1 {
			s.DRBD.Fail("%s has started %d times", vm, starts)
		}
	}
}

func TestSurvivorContinuesAtOnce(t *testing.T) {
	for _, outageTimeout := range []int{40, 180} {
		for _, fault := range []string{"cord", "freeze"} {
			t.Run(fmt.Sprint(fault, outageTimeout), func(t *testing.T) {
				onSite(t, 1, outageTimeout, webAndDB, func(s site) {
					s.play("0 " + fault + " 2")
					s.wantNoWrites("db", drbdtest.NoticeTime+time.Second)
					s.wantWrites(1, "web")
					s.wantNoWrites("db", 20*time.Second)
					time.Sleep(time.Duration(outageTimeout+60) * time.Second)
					s.wantWrites(1, "web", "db")
					s.awaitRepair()
					s.wantNoRestart("web")
				})
			})
		}
	}
}

func TestTenMirrorsContinueTogether(t *testing.T) {
	var vms []string
	for i := range 19 {
		vms = append(vms, fmt.Sprint("vm", i))
	}
	onSite(t, 1, 180, vms, func(s site) {
		var guests [2][]string // one node has at least ten
		for _, vm := range vms {
			on, _ := s.World.Running(vm)
			guests[on[0]-1] = append(guests[on[0]-1], vm)
		}
		survivor := cluster.NodeID(1)
		if len(guests[1]) > len(guests[0]) {
			survivor = 2
		}
		s.play(fmt.Sprint("0 cord ", 3-survivor))
		time.Sleep(drbdtest.NoticeTime + time.Second)
		for _, vm := range guests[survivor-1] {
			if state := s.DRBD.Host(survivor).State(vm); !state.Ahead() || state.Suspended {
				s.DRBD.Fail("%s does not continue", vm)
			}
		}
	})
}

func TestReturningHostLosesNoGuest(t *testing.T) {
	for name, schedule := range map[string]string{
		"both links and the BMC": "0 isolate 2; 25 rejoin 2",
		"both links":             "0 cable-out 2; 0 switch-out 2; 25 switch-in 2",
		"a stall":                "0 freeze 2; 15 thaw 2",
		"twice":                  "0 freeze 2; 15 thaw 2; 25 freeze 1; 15 thaw 1",
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 40, webAndDB, func(s site) {
				s.DRBD.NoticeLate() // so that corosync is first
				s.play(schedule)
				s.awaitRepair()
				s.wantNoRestart(s.VMs...)
			})
		})
	}
}

// In each case, web writes alone on node 1, which then dies. DRBD on node 2 still calls its replica UpToDate. The guest is
// stopped where node 1 would otherwise outdate that replica.
func TestStaleReplicaIsNotUsed(t *testing.T) {
	const cutOff, hung = "0 isolate 2; 15 ", "0 freeze 2; 0 cable-out 2; 15 "
	for name, schedule := range map[string]string{
		"it returns later":                cutOff + "cut 1; 1 rejoin 2; 0 cable-in 2",
		"it is overridden":                cutOff + "cut 1; 1 rejoin 2; 5 expected 2",
		"it is overridden, and restarts":  cutOff + "cut 1; 1 rejoin 2; 5 expected 2; 5 restart 2",
		"it has returned":                 cutOff + "stop-web 1; 5 rejoin 2; 20 cut 1",
		"it has returned, and restarts":   cutOff + "stop-web 1; 5 rejoin 2; 20 restart 2; 10 cut 1",
		"it returns to a restarted peer":  cutOff + "stop-web 1; 3 restart 1; 10 rejoin 2; 20 cut 1",
		"it returns during the resync":    cutOff + "rejoin 2; 0 cable-in 2; 30 cut 1",
		"it wakes later":                  hung + "cut 1; 0 thaw 2; 4 expected 2",
		"it has woken":                    hung + "stop-web 1; 5 thaw 2; 20 cut 1",
		"its override outlasts the entry": cutOff + "stop-web 1; 3 cord 1; 1 rejoin 2; 5 expected 2; 10 up 1; 20 restart 2; 10 cut 1",
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 180, webAndDB, func(s site) {
				s.DRBD.NoticeLate()
				s.DRBD.SetSyncTime(time.Minute)
				s.play(schedule + "; 40 start-web 2")
				if !s.DRBD.Lags(2, "web") {
					s.DRBD.Fail("the replica of node 2 lacks no write")
				}
				s.wantNoWrites("web", 100*time.Second)
				s.play("0 up 1; 0 cable-in 1; 30 start-web 1")
				s.awaitRepair()
			})
		})
	}
}

func TestGuestsWaitWithoutAnEntry(t *testing.T) {
	for name, schedule := range map[string]string{
		"the witness hangs":             "0 witness-hangs 1; 5 cord 2",
		"the survivor's cmand restarts": "0 cord 2; 1 restart 1",
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 180, webAndDB, func(s site) {
				s.play(schedule)
				s.wantNoWrites("web", 2*time.Minute)
				s.awaitRepair()
				s.wantNoRestart("web")
			})
		})
	}
}

// The witness hangs after it has given node 1 its vote, and before DRBD has noticed the loss.
func TestEntryMustReachTheWitness(t *testing.T) {
	onSite(t, 1, 180, webAndDB, func(s site) {
		s.DRBD.NoticeLate()
		s.play("0 isolate 2; 6 witness-hangs 1")
		s.wantNoWrites("web", 25*time.Second)
		if !s.status(1).Quorate {
			s.DRBD.Fail("node 1 has no quorum")
		}
		s.play("0 cut 1; 1 witness-works 1; 0 rejoin 2; 100 up 1")
		s.awaitRepair()
	})
}

// The entry needs two heartbeats. The survivor's guest must not stay frozen until the fencing.
func TestSurvivorContinuesOnASlowWitness(t *testing.T) {
	for verb, latency := range witnessLatencies {
		t.Run(verb, func(t *testing.T) {
			onSite(t, 1, 180, webAndDB, func(s site) {
				s.play("0 " + verb + " 1; 30 cord 2")
				s.wantNoWrites("db", 5*latency+drbdtest.NoticeTime)
				s.wantWrites(1, "web")
				time.Sleep(4 * time.Minute)
				s.wantWrites(1, "web", "db")
				s.awaitRepair()
				s.wantNoRestart("web")
			})
		})
	}
}

// Node 1 dies before, while or after its entry is written. The model fails if web continues without its last write.
func TestEntryMustReachASlowWitness(t *testing.T) {
	for _, seconds := range []int{26, 34, 42, 50} {
		onSite(t, 1, 180, webAndDB, func(s site) {
			s.play(fmt.Sprint("0 witness-crawls 1; 30 isolate 2; ", seconds, " cut 1; 1 rejoin 2; 0 cable-in 2"))
			time.Sleep(2 * time.Minute)
			if wroteAlone := s.DRBD.Lags(2, "web") && s.DRBD.Host(2).Guest("web") == drbdtest.NoGuest; seconds == 50 && !wroteAlone {
				s.DRBD.Fail("web has not written alone on node 1")
			}
			s.awaitRepair()
		})
	}
}

func TestHealedMirrorFailsOver(t *testing.T) {
	onSite(t, 1, 40, webAndDB, func(s site) {
		s.play("0 isolate 2; 20 rejoin 2")
		s.awaitRepair()
		s.play("0 cut 1")
		time.Sleep(30 * time.Second)
		s.wantWrites(2, "web", "db")
	})
}

// The cmand that has made the entry leaves during the resynchronization. Its host is then switched off.
func TestEntryEndsWithoutItsAuthor(t *testing.T) {
	onSite(t, 1, 40, webAndDB, func(s site) {
		s.DRBD.SetSyncTime(30 * time.Second)
		s.play("0 isolate 2; 20 rejoin 2; 0 cable-in 2; 15 leave 1")
		time.Sleep(3 * time.Minute)
		s.wantWrites(2, "web")
		s.play("0 cut 1")
		time.Sleep(drbdtest.NoticeTime + time.Second)
		s.wantWrites(2, "web", "db")
	})
}

// An override that changes nothing costs no failover.
func TestNeedlessOverride(t *testing.T) {
	onSite(t, 1, 40, webAndDB, func(s site) {
		s.play("0 cord 2; 20 expected 1")
		time.Sleep(2 * time.Minute)
		s.wantWrites(1, "web", "db")
	})
}
