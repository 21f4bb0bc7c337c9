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
	guide, err := os.ReadFile("../../../docs/alarms.md")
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
			t.Errorf("docs/alarms.md lacks the row %s", row)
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
		if got := alarm.List(f); len(got) != 1 || got[0].Code != want || got[0].Severity != alarm.Critical || !slices.Equal(got[0].Affects, []string{"vm:a"}) {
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
	for votes, want := range []string{"the witness /w is offline", "the witness /w does not vote"} {
		f.Status.Device.Votes = votes
		if got := alarm.List(f)[0]; got.Text != want || strings.Contains(got.Action, "stop all services") != (votes == 1) {
			t.Errorf("with %d votes, the alarm is %+v", votes, got)
		}
	}
}

// The text before the first ": " is the subject of the mail.
func TestAlarmBeginsWithTheOutcome(t *testing.T) {
	at := func(minute int) int64 { return time.Date(2027, 1, 1, 12, minute, 0, 0, time.Local).Unix() }
	for want, change := range map[string]func(*cluster.Fencing, []cluster.Service){
		"n2 is unreachable; vm:a and vm:b restart at about 12:04:00 UTC": func(f *cluster.Fencing, s []cluster.Service) {
			f.Wait, s[0].RestartsAt, s[1].RestartsAt = &cluster.FencingWait{FencedAt: at(4), KeptUntil: at(3)}, at(4), at(4)
		},
		"n2 is unreachable; vm:a restarts at about 12:04:00 UTC; vm:b cannot restart on another node": func(f *cluster.Fencing, s []cluster.Service) {
			f.Wait, s[0].RestartsAt, s[1].Stranded = &cluster.FencingWait{FencedAt: at(4)}, at(4), true
		},
		"n2 is cut off; without a repair, its services are stopped hard at about 12:03:00 UTC; vm:a and vm:b restart at about 12:04:00 UTC": func(f *cluster.Fencing, s []cluster.Service) {
			f.Wait, s[0].RestartsAt, s[1].RestartsAt = &cluster.FencingWait{Alive: true, FencedAt: at(4), KeptUntil: at(3)}, at(4), at(4)
		},
		"n2 is unreachable; vm:a and vm:b wait for its fencing; the cluster tries to fence n2 by 12:04:00 UTC": func(f *cluster.Fencing, _ []cluster.Service) {
			f.Wait = &cluster.FencingWait{Until: at(4)}
		},
		"n2 is cut off; its services can be stopped hard at any time; vm:a and vm:b restart at about 12:04:00 UTC": func(f *cluster.Fencing, s []cluster.Service) {
			f.Wait = &cluster.FencingWait{Alive: true, FencedAt: at(4)}
			for i := range s { // as after a restart of cmand
				s[i].LastOwner, s[i].AwaitedNode, s[i].RestartsAt = 0, 2, at(4)
			}
		},
		"n2 is cut off; its services were stopped hard; vm:a and vm:b wait for its fencing": func(f *cluster.Fencing, _ []cluster.Service) {
			f.Wait = &cluster.FencingWait{Alive: true, Ended: true}
		},
		"n2 is unreachable; n2 is fenced at about 12:04:00 UTC": func(f *cluster.Fencing, s []cluster.Service) {
			f.Wait = &cluster.FencingWait{FencedAt: at(4)}
			clear(s)
		},
		"n2 is unreachable; vm:a and vm:b wait for its fencing":  func(f *cluster.Fencing, _ []cluster.Service) { f.By = 1 },
		"n2 is not fenced; vm:a and vm:b wait for it":            func(f *cluster.Fencing, _ []cluster.Service) { f.LastError = "n2 runs guests" },
		"n2 cannot be fenced, so vm:a and vm:b cannot fail over": func(f *cluster.Fencing, _ []cluster.Service) { f.Attempts, f.LastError = 1, "no route" },
	} {
		f := alarmtest.With(alarm.NodeOffline, alarm.ServiceBlocked)
		st := &f.Status
		st.Services[0].LastOwner, st.Fencing = 2, []cluster.Fencing{{Node: 2}}
		st.Services = append(st.Services, st.Services[0])
		st.Services[1].Name = "vm:b"
		change(&st.Fencing[0], st.Services)
		all := alarm.List(f)
		if got, _, _ := strings.Cut(all[0].Text, ": "); got != want || len(all) != 1 {
			t.Errorf("the first of %d alarms begins with %q; want only %q", len(all), got, want)
		}
	}
}

func TestOfferedCommandsWork(t *testing.T) {
	if a := alarm.List(alarmtest.With(alarm.ServiceDown, alarm.Locked))[0]; a.Command != "clusvcadm -u" {
		t.Errorf("a locked cluster is offered %q", a.Command)
	}
	for _, noDevice := range []bool{false, true} {
		f := alarmtest.With(alarm.NodeOffline)
		f.Status.Fencing = []cluster.Fencing{{Node: 2, LastError: "n2 runs guests", NoDevice: noDevice}}
		if a := alarm.List(f)[0]; strings.Contains(a.Action, "fence_node") == noDevice || strings.Contains(a.Action, "off hard") == noDevice {
			t.Errorf("without a device: %t; the advice is %q", noDevice, a.Action)
		}
	}
}

func TestLoserOfASplitHasOneAlarm(t *testing.T) {
	f := alarmtest.With(alarm.NoQuorum, alarm.DeviceOffline)
	f.Status.Device.Disk.Rivalled, f.Status.EndedAt = true, 1000
	if got := alarm.List(f); len(got) != 1 || !strings.Contains(got[0].Text, cluster.Clock(1000)) {
		t.Errorf("the alarms are %+v; want no_quorum, with the time at which the services have ended", got)
	}
}
