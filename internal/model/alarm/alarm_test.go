package alarm_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/alarmtest"
)

func TestEveryAlarm(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	alarmtest.Each(t, func(t *testing.T, _ alarm.Facts, a alarm.Alarm) {
		delay := fmt.Sprint(a.Delay.Minutes(), " min")
		if a.Severity == alarm.Notice {
			delay = "never"
		} else if a.Delay < time.Minute {
			delay = fmt.Sprint(a.Delay.Seconds(), " s")
		}
		if row := fmt.Sprintf("\n| `%s` | %v, %s | ", a.Code, a.Severity, delay); !strings.Contains(string(guide), row) {
			t.Errorf("the monitoring guide lacks the row %s", row)
		}
		if a.Subject == "" || a.Action == "" {
			t.Errorf("the alarm is incomplete: %+v", a)
		}
	})
}

func TestTransientAlarmsWait(t *testing.T) {
	var ages alarm.Ages
	now, behind := time.Now(), alarmtest.With(alarm.RecordBehind)
	for i, step := range []struct {
		facts alarm.Facts
		want  int
	}{{behind, 0}, {behind, 0}, {alarmtest.Healthy(), 0}, {behind, 0}, {behind, 0}, {behind, 1}} {
		step.facts.Status.Lasting, now = ages.Update(step.facts.Status, now), now.Add(30*time.Second)
		if got := alarm.List(step.facts); len(got) != step.want {
			t.Errorf("step %d: %+v", i, got)
		}
	}
}

func TestFailoverIsOneCriticalAlarm(t *testing.T) {
	f := alarmtest.With(alarm.NodeOffline, alarm.ServiceBlocked)
	f.Status.Services[0].LastOwner = 2
	for attempts, want := range []alarm.Code{alarm.NodeOffline, alarm.FencingFailed} {
		f.Status.Fencing = []cluster.Fencing{{Node: 2, Attempts: attempts}}
		if got := alarm.List(f); len(got) != 1 || got[0].Code != want || got[0].Severity != alarm.Critical || !strings.Contains(got[0].Text, "vm:a cannot fail over") {
			t.Errorf("after %d attempts: %+v", attempts, got)
		}
	}
}

func TestMissingDataEndsNoAlarm(t *testing.T) {
	for code, blind := range map[alarm.Code][]alarm.Code{
		alarm.FenceWiring:  {alarm.CmandDown, alarm.NoQuorum, alarm.NoReport},
		alarm.ServiceDown:  {alarm.Maintenance, alarm.ServiceBlocked},
		alarm.NodeUnusable: {alarm.NodeOffline},
		alarm.DeviceFault:  {alarm.DeviceOffline},
	} {
		tracker, now := alarm.Tracker{}, time.Now()
		changes := func(f alarm.Facts) bool {
			tracker.Observe(f, now)
			now = now.Add(time.Hour)
			return slices.ContainsFunc(tracker.Due(now, func(alarm.Change) bool { return false }), func(c alarm.Change) bool { return c.Code == code })
		}
		changes(alarmtest.With(code))
		for _, other := range blind {
			if changes(alarmtest.With(other)) || changes(alarmtest.With(code)) {
				t.Errorf("%s has ended or repeated %s", other, code)
			}
		}
		if !changes(alarmtest.Healthy()) {
			t.Errorf("%s has not ended", code)
		}
	}
}

func TestLostQuorumExplainsOfflinePeers(t *testing.T) {
	if got := alarm.List(alarmtest.With(alarm.NoQuorum, alarm.NodeOffline)); len(got) != 1 || got[0].Code != alarm.NoQuorum {
		t.Errorf("the alarms are %+v; want no_quorum only", got)
	}
}

func TestWitnessIsNoQuorumDisk(t *testing.T) {
	f := alarmtest.With(alarm.DeviceOffline)
	f.Status.Device.Disk.Witness = true
	if got := alarm.List(f)[0].Text; got != "the witness /w does not vote" {
		t.Errorf("the text is %q", got)
	}
}
