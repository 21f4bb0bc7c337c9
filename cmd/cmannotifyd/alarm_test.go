package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/alert"
	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/testing/alarmtest"
)

// alone is the cmand of the only member that runs cmannotifyd.
type alone struct{}

func (alone) HardStops(context.Context) ([]hardstop.Stop, error) { return nil, nil }

func (alone) Deliver(context.Context, wire.Delivery) (wire.DeliveryAnswer, error) {
	return wire.DeliveryAnswer{Verdict: wire.VerdictSend}, nil
}

// mailbox runs an observer and a courier with the shipped mail script.
type mailbox struct {
	*observer
	messages *courier
	t        *testing.T
	d        *daemon
	dir      string
	now      time.Time
}

func newMailbox(t *testing.T) *mailbox {
	dir := t.TempDir()
	script, err := os.ReadFile("../../contrib/alert/mail")
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir+"/alert/mail", string(script), 0o755)
	write(t, dir+"/bin/mail", "#!/bin/sh\n[ -z \"$NO_RELAY\" ] && { echo \"Subject: $2\"; cat; } >>"+dir+"/mail\n", 0o755)
	t.Setenv("PATH", dir+"/bin:"+os.Getenv("PATH"))
	d := &daemon{dirs: scriptDirs{dir + "/none", dir + "/alert"}, log: slog.New(slog.DiscardHandler), limit: time.Minute, output: os.Stderr,
		outboxFile: dir + "/outbox", results: alert.Results{StateDir: dir}, procDir: dir + "/proc"}
	m := &mailbox{t: t, d: d, dir: dir, now: time.Now()}
	m.restart()
	return m
}

func (m *mailbox) restart() {
	m.messages = m.d.newCourier(alone{})
	m.messages.clock = func() time.Time { return m.now }
	m.observer = newObserver(m.messages.observe)
}

// show lets a state last for some time, and returns its events.
func (m *mailbox) show(f alarm.Facts, lasts time.Duration) []event {
	events := m.statusChanged(f.Status, false, m.now)
	m.polled(f, m.now)
	m.now = m.now.Add(lasts)
	events = append(events, m.due(m.now)...)
	for _, ev := range events {
		m.d.notify(m.t.Context(), ev)
	}
	m.messages.round(m.t.Context())
	return events
}

// want empties the mailbox. It must have one mail with all texts, or none if there are no texts.
func (m *mailbox) want(texts ...string) {
	m.t.Helper()
	got, _ := os.ReadFile(m.dir + "/mail")
	os.Remove(m.dir + "/mail")
	lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(string(got), text) })
	if lacks || strings.Count(string(got), "Subject: ") != min(1, len(texts)) {
		m.t.Errorf("the mail is %q; want %q", got, texts)
	}
}

func TestEveryAlarm(t *testing.T) {
	alarmtest.Each(t, func(t *testing.T, f alarm.Facts, a alarm.Alarm) {
		for _, openAtStart := range []bool{false, true} {
			m, line := newMailbox(t), fmt.Sprintf("Alarm %s (%v): ", a.Code, a.Severity)
			if !openAtStart {
				m.show(alarmtest.Healthy(), time.Hour)
			}
			m.show(f, a.Delay)
			if a.Severity != alarm.Notice {
				m.want(line+"raised", a.Describe(mailWidth), "Cluster pair, ")
				if openAtStart {
					m.restart()
				}
				m.show(f, time.Hour)
				m.show(alarmtest.Healthy(), time.Minute)
				m.want(line + "resolved")
			}
			m.show(alarmtest.Healthy(), time.Hour)
			m.want()
		}
	})
}

func TestReleasedEventsCarryTheirAlarms(t *testing.T) {
	for code, kind := range map[alarm.Code]string{alarm.NodeOffline: "node", alarm.NoQuorum: "quorum", alarm.ServiceImpaired: "incident", alarm.RebootStopped: "incident"} {
		m := newMailbox(t)
		m.show(alarmtest.Healthy(), 0)
		for _, f := range []alarm.Facts{alarmtest.With(code), alarmtest.Healthy()} {
			if got := m.show(f, incidentDelay); len(got) != 1 || got[0].kind != kind || got[0].environment["CODE"] != string(code) {
				t.Errorf("%s: %+v", code, got)
			}
		}
	}
}

func TestScriptOfOneEventTypeKeepsItsEvents(t *testing.T) {
	m := newMailbox(t)
	if err := errors.Join(os.Mkdir(m.dir+"/alert/node", 0o755), os.Rename(m.dir+"/alert/mail", m.dir+"/alert/node/mail")); err != nil {
		t.Fatal(err)
	}
	m.show(alarmtest.Healthy(), 0)
	m.show(alarmtest.With(alarm.NodeOffline), time.Hour)
	m.want("cluster: n2 is offline\n")
}

// s-nail refuses an argument with several addresses.
func TestMailScriptPassesEachRecipientAlone(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/mail", "#!/bin/sh\ncat >/dev/null; shift 2; printf '<%s>' \"$@\"\n", 0o755)
	cmd := exec.Command("sh", "../../contrib/alert/mail")
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "ALERT_ALARM=raised", "ALERT_TEXT=a, b", "ALERT_TO=a@example.com,o'brien@example.com,*"}
	if got, err := cmd.CombinedOutput(); err != nil || string(got) != "<a@example.com><o'brien@example.com><*>" {
		t.Errorf("mail gets the recipients %s, %v", got, err)
	}
}

func TestBriefAbsenceSendsNoMail(t *testing.T) {
	m := newMailbox(t)
	for _, code := range []alarm.Code{alarm.NodeOffline, alarm.NoQuorum} {
		m.show(alarmtest.Healthy(), time.Hour)
		m.show(alarmtest.With(code), time.Minute)
	}
	m.show(alarmtest.Healthy(), time.Hour)
	m.want()
}

func TestPlannedWorkSendsNoMail(t *testing.T) {
	m := newMailbox(t)
	m.show(alarmtest.Healthy(), 0)
	for _, code := range []alarm.Code{alarm.Unprotected, alarm.NodeNotMember, alarm.NodeOffline, alarm.NodeUnusable, alarm.Unprotected} {
		f := alarmtest.With(code)
		f.Status.Reboot = &cluster.RebootPlan{State: cluster.PlanRunning, Nodes: []cluster.RebootNode{{ID: 2, Step: cluster.RebootRebooting}}}
		m.show(f, time.Hour)
	}
	m.show(alarmtest.With(alarm.Unprotected), pollInterval) // the report is older than the status
	frozen := alarmtest.With(alarm.Unprotected)
	frozen.Report.Risks[0].Kind = cluster.RiskSuspended
	m.show(frozen, 8*time.Hour)
	m.want()
	m.show(frozen, 8*time.Hour)
	m.want("unprotected")
}

func TestTestMessage(t *testing.T) {
	m := newMailbox(t)
	if m.d.sendTest(t.Context(), io.Discard, io.Discard) != 0 {
		t.Error("the test has failed")
	}
	m.want("cluster: test message from")
	t.Setenv("NO_RELAY", "1")
	for _, m.d.dirs.alert = range []string{m.d.dirs.alert, m.dir + "/none"} {
		if m.d.sendTest(t.Context(), io.Discard, io.Discard) != 1 {
			t.Errorf("%s has sent nothing, but the test has passed", m.d.dirs.alert)
		}
	}
}
