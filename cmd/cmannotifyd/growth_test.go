package main

import (
	"os"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/alarmtest"
)

const riskDelay = 15 * time.Minute

// atRisk returns facts in which the guests of a node cannot restart.
func atRisk(node string, guests ...string) alarm.Facts {
	f := alarmtest.Healthy()
	if len(guests) > 0 {
		f.Report.Risks = []cluster.Risk{{Node: node, Kind: cluster.RiskMemory, Services: guests, Cause: "no memory"}}
	}
	return f
}

// hold lets a state last for some time, with a poll at its beginning and one at its end.
func (m *mailbox) hold(f alarm.Facts, lasts time.Duration) {
	m.show(f, lasts)
	m.show(f, 0)
}

func TestFurtherGuestIsMailed(t *testing.T) {
	m := newMailbox(t)
	m.hold(atRisk("n1", "vm:a"), riskDelay)
	m.want("Subject: cluster: If n1 fails, vm:a cannot restart")

	m.hold(atRisk("n1", "vm:a", "vm:b"), riskDelay-time.Second)
	m.hold(atRisk("n1", "vm:a"), time.Hour)
	m.want() // vm:b was repaired within the delay

	m.hold(atRisk("n1", "vm:a", "vm:b"), riskDelay-time.Second)
	m.want()
	m.hold(atRisk("n1", "vm:a", "vm:b", "vm:c"), time.Second)
	m.want("Subject: cluster: now also vm:b, vm:c - If n1 fails", "unprotected (warning): raised")
	m.restart()
	m.hold(atRisk("n1", "vm:a", "vm:b", "vm:c"), time.Hour)
	m.want()

	m.hold(atRisk("n1", "vm:a", "vm:b"), time.Minute)
	m.restart()
	m.hold(atRisk("n1", "vm:a", "vm:b", "vm:c"), riskDelay)
	m.want("now also vm:c - ")

	m.hold(atRisk("n1", "vm:d"), time.Minute) // no reported guest remains
	m.restart()
	m.hold(atRisk("n1", "vm:d"), riskDelay)
	m.want("now also vm:d - ")
	m.hold(atRisk("n1"), time.Minute)
	m.want("resolved - ")
}

func TestFurtherUnmanagedGuestIsMailed(t *testing.T) {
	m, f := newMailbox(t), alarmtest.With(alarm.GuestUnmanaged)
	m.hold(f, time.Hour)
	m.want("x would not fail over")
	f.Status.Members[1].Capacity.Unmanaged = []cluster.Guest{{Name: "x", Running: true}, {Name: "y", Running: true}}
	m.hold(f, time.Hour)
	m.want("now also y - ")
}

func TestGuestOutOfSightIsNotMailedAgain(t *testing.T) {
	for name, hide := range map[string]func(f *alarm.Facts){
		"it migrates":        func(f *alarm.Facts) { f.Status.Services[0].State = cluster.Migrating },
		"there is no report": func(f *alarm.Facts) { f.Report = nil },
	} {
		for _, others := range [][]string{nil, {"vm:b"}} {
			t.Run(name, func(t *testing.T) {
				m := newMailbox(t)
				m.hold(atRisk("n1", append(others, "vm:a")...), riskDelay)
				m.want("vm:a cannot restart")
				without := atRisk("n1", others...)
				hide(&without)
				m.hold(without, 5*time.Minute)
				m.hold(atRisk("n1", others...), pollInterval) // the report is older than the status
				moved := atRisk("n1", others...)
				moved.Report.Risks = append(moved.Report.Risks, atRisk("n2", "vm:a").Report.Risks...)
				m.hold(moved, time.Hour)
				m.want()
			})
		}
	}
}

func TestOutboxWithoutGuestsSendsNothing(t *testing.T) {
	m := newMailbox(t)
	const released = `{"format":1,"cluster":"pair","open":[{"code":"unprotected","subject":"memory","severity":2,"text":"t"}]}`
	if err := os.WriteFile(m.d.outboxFile, []byte(released), 0o600); err != nil {
		t.Fatal(err)
	}
	m.restart()
	m.messages.round(t.Context()) // it saves the file before it has any facts
	m.restart()
	m.hold(atRisk("n1", "vm:a", "vm:b"), time.Hour)
	m.want()
	m.hold(atRisk("n1", "vm:a", "vm:b", "vm:c"), riskDelay)
	m.want("now also vm:c - ")
}

func TestOneMemberMailsAFurtherGuest(t *testing.T) {
	inOffice(t, func(o *office) {
		affected := map[string]time.Time{"vm:a": time.Now()}
		o.report = func(id cluster.NodeID) *cluster.Protection { // the nodes poll at different times
			var guests []string
			for name, since := range affected {
				if time.Since(since) >= time.Duration(id)*5*time.Second {
					guests = append(guests, name)
				}
			}
			slices.Sort(guests)
			return atRisk("node1", guests...).Report
		}
		o.expect(riskDelay+5*time.Second, "vm:a cannot restart")
		affected["vm:b"] = time.Now() // before node2 and node3 have learned that the first mail is sent
		o.expect(riskDelay+time.Minute, "now also vm:b - ")

		affected["vm:c"] = time.Now()
		o.expect(time.Minute)
		delete(o.couriers, 3)
		o.broken = cluster.NodeIDs{1}
		o.expect(riskDelay+3*time.Minute, "now also vm:c - ")
	})
}
