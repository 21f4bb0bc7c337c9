package mirror_test

import (
	"strings"
	"testing"
	"time"
)

// awaitOff returns how long the shutdown of node 1 takes.
func (s site) awaitOff() time.Duration {
	began := time.Now()
	for s.DRBD.Host(1).On() && time.Since(began) < time.Hour {
		time.Sleep(time.Second)
	}
	return time.Since(began)
}

func TestShutdownAwaitsTheResynchronization(t *testing.T) {
	for name, c := range map[string]struct {
		afterBoot string // the time from the boot of node 2
		syncTime  time.Duration
	}{
		"before DRBD has connected":    {"1", 2 * time.Second},
		"during a long one":            {"20", 8 * time.Minute},
		"that follows the connection":  {"1", time.Minute},
		"just as it ends, with delays": {"8", 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 2, 40, webAndDB, func(s site) {
				s.DRBD.SetSyncTime(c.syncTime)
				s.play("0 shutdown 2; 30 up 2; " + c.afterBoot + " shutdown 1")
				if c.syncTime >= time.Minute {
					time.Sleep(30 * time.Second)
					if move := s.Service(2, "vm:web").PendingMove; move == nil || !strings.Contains(move.WaitsFor, "web is resynchronizing") {
						s.DRBD.Fail("the pending move is %+v", move)
					}
				}
				s.awaitOff()
				s.wantWrites(2, s.VMs...)
				s.wantNoRestart(s.VMs...)
			})
		})
	}
}

func TestShutdownDoesNotWaitInVain(t *testing.T) {
	const syncing = "0 shutdown 2; 30 up 2; 20 "
	for name, c := range map[string]struct {
		schedule        string
		syncTime, limit time.Duration
	}{
		"a healthy pair":          {"0 shutdown 1", 0, 15 * time.Second},
		"it needs hours":          {syncing + "shutdown 1", 2 * time.Hour, time.Minute},
		"the whole cluster stops": {syncing + "shutdown 1; 5 shutdown 2", 10 * time.Minute, 30 * time.Second},
		"the other host is off":   {"0 shutdown 2; 30 shutdown 1", 0, 15 * time.Second},
		"the other host fails":    {syncing + "shutdown 1; 5 cut 2", 10 * time.Minute, time.Minute},
		"the cable is out":        {"0 cable-out 1; 20 shutdown 1", 0, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 40, webAndDB, func(s site) {
				s.DRBD.SetSyncTime(c.syncTime)
				s.play(c.schedule)
				if took := s.awaitOff(); took > c.limit {
					s.DRBD.Fail("the shutdown takes %v; want at most %v", took, c.limit)
				}
			})
		})
	}
}

// Node 2 lists the replicas of node 1 as stale, and is then shut down. Node 1 could not continue without that state.
func TestLastHostAwaitsAPeerThatIsBrieflyAway(t *testing.T) {
	for name, schedule := range map[string]string{
		"it stalls":     "0 freeze 1; 12 shutdown 2; 8 thaw 1",
		"it is cut off": "0 isolate 1; 12 shutdown 2; 8 rejoin 1; 0 cable-in 1",
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 40, webAndDB, func(s site) {
				s.play(schedule)
				time.Sleep(2 * time.Minute)
				if s.DRBD.Host(2).On() {
					s.DRBD.Fail("node 2 is still on")
				}
				s.wantWrites(1, "web")
				s.wantNoRestart("web")
			})
		})
	}
}
