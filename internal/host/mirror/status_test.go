package mirror_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

// alarms returns the texts of a node's alarms, one on each line.
func (s site) alarms(id cluster.NodeID) string {
	var texts []string
	for _, a := range alarm.List(alarm.Facts{Status: s.status(id)}) {
		texts = append(texts, a.Text)
	}
	return strings.Join(texts, "\n")
}

func (s site) wantAlarm(id cluster.NodeID, pattern string) {
	if got := s.alarms(id); !regexp.MustCompile(pattern).MatchString(got) {
		s.DRBD.Fail("node %d has the alarms\n%s\nwant %q", id, got, pattern)
	}
}

func TestAlarms(t *testing.T) {
	const frozen = "cannot use its disk: DRBD resource "
	for name, c := range map[string]struct {
		schedule string
		on       cluster.NodeID
		want     string
	}{
		"waiting for the fencing": {"0 cord 2; 1 restart 1", 1, "vm:web " + frozen + "web has suspended I/O on node1; it continues when node2 returns or is fenced"},
		"the witness hangs":       {"0 witness-hangs 1; 5 cord 2", 1, "vm:web " + frozen + ".*regained quorum"},
		"the cut-off host":        {"0 isolate 2", 2, "vm:db " + frozen + ".* on node2.*regained quorum"},
		"a listed replica": {"0 isolate 2; 15 rejoin 2; 10 cut 1", 2,
			"vm:web waits for its newest data.*drbdadm primary --force web.*loses .* everything that vm:web has written on the other node"},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, 1, 180, webAndDB, func(s site) {
				s.play(c.schedule)
				time.Sleep(25 * time.Second)
				s.wantAlarm(c.on, c.want)
			})
		})
	}
}

func TestRestartAdvisesNoForcedPromotion(t *testing.T) {
	for _, schedule := range []string{"0 cable-out 1", "0 cable-out 1; 20 stop-web 1"} {
		onSite(t, 1, 40, webAndDB, func(s site) {
			s.play(schedule)
			time.Sleep(20 * time.Second)
			go s.play("1 restart 1")
			for range 200 {
				time.Sleep(50 * time.Millisecond)
				if got := s.alarms(1) + s.alarms(2); strings.Contains(got, "--force") {
					s.DRBD.Fail("the alarms are\n%s", got)
				}
			}
			s.wantAlarm(2, "vm:web has only one good copy, on node1")
		})
	}
}

func TestRenamedHostHasNoGoodCopy(t *testing.T) {
	onSite(t, 1, 40, webAndDB, func(s site) {
		s.DRBD.Host(2).Rename(true)
		time.Sleep(40 * time.Second)
		for _, vm := range s.VMs {
			s.wantAlarm(1, "vm:"+vm+" is not protected: on node2, DRBD resource "+vm+" is up, but no file .* matches this node's uname -n")
			if m := s.Service(1, "vm:"+vm).Mirrors; len(m) != 1 || m[0].GoodCopies != 1 {
				s.DRBD.Fail("the mirrors of %s are %+v; want one good copy", vm, m)
			}
		}
		s.play("0 migrate 2")
		time.Sleep(10 * time.Second)
		s.wantWrites(1, "web")
		s.DRBD.Host(2).Rename(false)
		s.awaitRepair()
		s.wantNoRestart(s.VMs...)
	})
}
