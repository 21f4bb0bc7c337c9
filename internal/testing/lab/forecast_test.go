package lab

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestAnnouncedRestartOfTheTutorialsPair pulls a cord, and compares every time that the alarm names with the real start.
func TestAnnouncedRestartOfTheTutorialsPair(t *testing.T) {
	prereq.Long(t)
	s := &story{Lab: start(t, 2, programs(t)...), watches: map[string]*Watch{}}
	s.host1, s.host2 = s.Hosts[0], s.Hosts[1]
	host1, host2 := s.host1, s.host2
	s.prepareSetup(t)
	shell(t, host1, "ccs --setup alpha"+withBMCs(host1, host2)+" && ccs --change rm outage_timeout=40")
	s.protectGuest(t)
	shell(t, host1, "clusvcadm --stop vm1 && clusvcadm --start vm1 -m host2")
	const missing = "ready_program of vm:vm1, /no/such,"
	wantOutput(t, host1, "ccs --change vm:vm1 ready_program=/no/such 2>&1", "advice: ", missing)
	wantOutput(t, host1, "ccs --addvm other autostart=0 status_program=/no/other --activate 2>&1", "advice: the status_program of vm:other")
	wantOutput(t, host1, "cmand doctor; true", missing)

	must(t, host2.AnswerOnly(t.Context(), host2))
	must(t, host2.PowerOff())
	cut, announced := time.Now(), map[string]string{}
	pattern := regexp.MustCompile(`vm:vm1 restarts (?:at about|by) (\d\d:\d\d:\d\d)`)
	for !strings.Contains(run(t, host1, "virsh", "list", "--name"), "vm1") && time.Since(cut) < 3*time.Minute {
		if m := pattern.FindStringSubmatch(try(t, host1, "clustat", "--check").Stdout); m != nil && announced[m[0]] == "" {
			announced[m[0]] = m[1]
			t.Logf("after %v:\n%s", time.Since(cut), try(t, host1, "sh", "-c", typed("clustat")).Stdout)
		}
		time.Sleep(time.Second)
	}
	started := time.Now()
	t.Logf("the guest has started at %s, after %v", started.Format(time.TimeOnly), started.Sub(cut))
	if len(announced) == 0 {
		t.Error("the alarm has named no time")
	}
	for text, clock := range announced {
		at, err := time.ParseInLocation(time.DateTime, cut.Format(time.DateOnly)+" "+clock, time.Local)
		if late := started.Sub(at) - started.Sub(at).Round(24*time.Hour); err != nil || late.Abs() > 10*time.Second {
			t.Errorf("the alarm has said %q, which is wrong by %v; %v", text, late, err)
		}
	}
}
