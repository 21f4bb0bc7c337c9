package rgmanager

import (
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

// At the end of an outage of the network, a fence device or the witness may answer before a healthy node does. After
// an outage that may have hit all nodes, a victim therefore gets portDelay to rejoin, unless its power is off.
// There are three signs of such an outage:
//
//   - The members have been without quorum (joindelay.go).
//   - The only member has had to wait for the quorum device (View.Stalled).
//   - Members that are no majority cannot reach the victim's fence devices either (victim.Unreached).

func (m *Manager) portDelay() time.Duration { return timing.ReturnDelay(m.conf.Timing()) }

func (m *Manager) longestOutage() time.Duration { return m.conf.OutageTimeout + timing.PortSkew }

// askIfOff asks once about a victim that was seen to fail and whose fencing is delayed.
func (m *Manager) askIfOff(id cluster.NodeID, delay time.Duration) {
	n := m.node(id)
	awaitsReturn := n.SeenToFail && !n.Online && delay > max(m.conf.FenceDaemon.PostFailDelay, inquiryPause) && !m.conf.TwoNode
	if awaitsReturn && m.protocol >= featureOutage {
		n.Victim.Inquiry = m.nextOp()
		m.do(Inquire{Op: n.Victim.Inquiry, On: m.lowestMember(), About: id, Power: true, Device: !m.ridesOutages()})
	}
}

// adjustDelay handles the answer to askIfOff. post_fail_delay still applies.
func (m *Manager) adjustDelay(ev Inquired) {
	n, delay := m.node(ev.About), m.conf.FenceDaemon.PostFailDelay
	switch {
	case n.State != fencePending || n.Victim.Attempts > 0 || !n.SeenToFail || m.protocol < featureOutage:
		return
	case ev.Finding == FindingOff:
	case ev.DeviceAnswers:
		delay = max(delay, min(m.conf.FenceDaemon.PostJoinDelay, m.portDelay()))
	default:
		return
	}
	m.stopTimer(fenceTimer, ev.About)
	m.startTimer(delay, fenceTimer, ev.About)
}

// mayShareOutage reports whether the members may be as cut off as a victim that they have failed to fence.
func (m *Manager) mayShareOutage(id cluster.NodeID) bool {
	n := m.node(id)
	recent := n.SeenToFail && m.Now-n.Victim.Since < m.longestOutage().Milliseconds()
	return m.ridesOutages() && recent && !n.Online && !m.conf.HasNodeMajority(m.online())
}

// inquiredUnreached schedules the next round against a victim once it or its fence device answers.
func (m *Manager) inquiredUnreached(ev Inquired) {
	delay := m.portDelay()
	switch {
	case ev.Finding == FindingOff:
		delay = 0
	case ev.Finding != FindingNone || ev.DeviceAnswers || m.node(ev.About).Online:
	case m.mayShareOutage(ev.About):
		return
	default:
		delay = 0
	}
	v := &m.node(ev.About).Victim
	v.Unreached, v.Inquiry = false, Op{}
	m.setNodeState(ev.About, fencePending)
	m.startTimer(delay, fenceTimer, ev.About)
}
