package rgmanager

import (
	"cmp"
	"slices"
	"time"

	"fangnetz/internal/core/fencewait"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

// This file asks the questions of fencewait's rule for a lost node that may return with its guests.

// asker returns the member that asks about a victim.
func (m *Manager) asker(id cluster.NodeID) cluster.NodeID {
	if asker := m.node(id).Victim.Asker; m.node(asker).works() {
		return asker
	}
	return m.lowestMember()
}

func (m *Manager) askOutside(id cluster.NodeID) {
	m.do(Inquire{Op: m.node(id).Victim.Inquiry, On: m.asker(id), About: id, Power: true, Device: true, Outside: true,
		ListsStale: m.MayListStale(id), Miswired: m.miswiredMethods(id)})
}

// watchPower begins to ask a victim's fence devices while fence_watchdog waits.
func (m *Manager) watchPower(id cluster.NodeID) {
	if m.ridesOutages() && len(m.methods(id)) > 1 && !m.timerRuns(powerTimer, id) {
		m.node(id).Victim.Inquiry = m.nextOp()
		m.startTimer(timing.InquiryPause, powerTimer, id)
	}
}

func (m *Manager) askPower(id cluster.NodeID) {
	if m.node(id).Victim.Watchdog {
		m.startTimer(timing.InquiryPause, powerTimer, id)
		m.askOutside(id)
	}
}

// answeredOutside handles the answer to askOutside. The member that has reached a device begins the
// next round, with the first method. If none was reached, the next member asks.
func (m *Manager) answeredOutside(ev Inquired) {
	id, v := ev.About, &m.node(ev.About).Victim
	if ev.Finding == FindingBlocks {
		m.hurry(id)
		return
	}
	asker, before := m.asker(id), m.FenceWait(id).Cause
	if !ev.DeviceAnswers {
		v.Asker = m.memberAfter(asker)
	}
	m.noteAnswer(v, ev)
	facts := m.victimFacts(id)
	facts.PowerUnknown = ev.PowerUnknown
	m.follow(id, fencewait.Next(ev.trigger(), facts))
	if m.node(id).State == fencePending {
		v.Asker, v.Answered, v.Inquiry = asker, 1, Op{}
	} else if cause := m.FenceWait(id).Cause; cause != before {
		m.note(0, "notice", "not fencing %s yet: %s", m.nodeName(id), cause.Explain())
	}
}

// noteAnswer maintains victim.AnsweredSince. A node whose guests have lost their uplink gains nothing by its heartbeats,
// so its grace counts as if there had been none.
func (m *Manager) noteAnswer(v *victim, ev Inquired) {
	if !ev.DeviceAnswers || m.protocol < featureAnyWitness {
		v.AnsweredSince = 0
		return
	}
	v.AnsweredSince = cmp.Or(v.AnsweredSince, m.Now)
	if ev.CutOff {
		v.Silent, v.SilentSince = true, v.AnsweredSince
	}
}

// AnsweredThroughout reports whether a continuing quorum has lost a victim, and has reached its fence device ever since.
// No outage of a switch explains its silence then.
func (m *Manager) AnsweredThroughout(id cluster.NodeID) bool {
	v := m.node(id).Victim
	first := m.conf.Detection() + timing.InquiryPause // Since is the time of the last message before the loss
	return !v.AtStartup && v.Asker == 0 && v.AnsweredSince != 0 && v.AnsweredSince-v.Since < first.Milliseconds() &&
		m.FenceWait(id).Cause != fencewait.LoginRejected && m.FenceWait(id).Cause != fencewait.NoPowerStatus
}

// A node whose link keeps failing is never fenced, so its losses are counted for an alarm.
const (
	flappingLosses = 3
	flappingTime   = time.Hour
)

func (m *Manager) countLoss(id cluster.NodeID) {
	if n := m.node(id); n.SeenToFail {
		n.Losses = append(slices.Clone(n.Losses[max(0, len(n.Losses)+1-flappingLosses):]), m.Now)
	}
}

// flaps reports whether a node has been lost three times within an hour, which has not ended yet.
func (m *Manager) flaps(n *node) bool {
	return len(n.Losses) == flappingLosses && m.Now-n.Losses[0] < flappingTime.Milliseconds()
}
