package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// expire ends the timer with the given purpose.
func expire(t *testing.T, m *Manager, p purpose) []Action {
	t.Helper()
	for _, w := range m.Timers {
		if w.Purpose == p {
			return m.Step(Elapsed{Wait: w.Op})
		}
	}
	t.Fatalf("no %s timer runs", p)
	return nil
}

func TestChangesWaitUntilALostNodeWouldNotice(t *testing.T) {
	for name, end := range map[string]func(*Manager, Fence){
		"the time passes":    func(m *Manager, _ Fence) { expire(t, m, absenceTimer) },
		"the node is fenced": func(m *Manager, f Fence) { m.Step(Fenced{Op: f.Op, Victim: f.Victim}) },
	} {
		m := formedPair(t, 1, powerMethod(0), powerMethod(0))
		fence := actionsOf[Fence](m.Step(alone(m, 1)))[0]
		if !m.MayResumeUnaware() || m.EpochStampDurable() {
			t.Errorf("%s: a change is acknowledged at once", name)
		}
		if end(m, fence); m.MayResumeUnaware() {
			t.Errorf("%s: changes still wait", name)
		}
	}
}

func TestAcknowledgementIsRefusedWhileTheNodeAnswers(t *testing.T) {
	for _, finding := range []Finding{FindingRunning, FindingGuests, FindingWaiting} {
		m, _ := twoMembers(t, "<fence>"+powerMethod(0)+"</fence>", `<cman two_node="1" expected_votes="1"/><fencedevices><fencedevice name="bmc" agent="fence_ipmilan"/></fencedevices>`)
		m.Step(View{Online: cluster.NodeIDs{2}, Members: []Member{{Node: 2}}, Quorate: true, Protocol: NewestProtocol, LastKnown: map[cluster.NodeID]LastKnown{2: {}}})
		acknowledge := func(found Finding) cluster.Result {
			m.Step(Inquired{Op: actionsOf[Inquire](expire(t, m, inquiryTimer))[0].Op, About: 1, Finding: found})
			if shown := m.Status(2).Fencing[0].Running; shown != (found != FindingNone) {
				t.Errorf("finding %q: the status says running = %v", found, shown)
			}
			return actionsOf[Reply](m.Step(Acknowledged{From: 2, ID: "1", Node: 1}))[0].Result
		}
		if got := acknowledge(finding); got != cluster.InvalidOperation || !m.MustBeFenced(1) {
			t.Errorf("finding %q: the result is %v; want a refusal", finding, got)
		}
		if got := acknowledge(FindingNone); got != cluster.Success {
			t.Errorf("no answer after %q: the result is %v; want success", finding, got)
		}
	}
}
