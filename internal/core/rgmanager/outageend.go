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

// longestOutage returns how long the members wait for a victim's fence devices to answer.
func (m *Manager) longestOutage(id cluster.NodeID) time.Duration {
	if m.watchdogMethod(id) >= 0 {
		return m.conf.OutageTimeout // fence_watchdog waits for the rest
	}
	return m.conf.OutageTimeout + timing.PortSkew
}

// awaitsReturn reports whether a victim's delay allows for the end of an outage.
func (m *Manager) awaitsReturn(id cluster.NodeID, delay time.Duration) bool {
	n, lengthened := m.node(id), delay > max(m.conf.FenceDaemon.PostFailDelay, inquiryPause)
	return n.SeenToFail && !n.Online && lengthened && !m.conf.TwoNode
}

// askIfOff asks once about such a victim.
func (m *Manager) askIfOff(id cluster.NodeID, delay time.Duration) {
	if v := &m.node(id).Victim; m.awaitsReturn(id, delay) {
		v.Inquiry = m.nextOp()
		m.do(Inquire{Op: v.Inquiry, On: m.lowestMember(), About: id, Power: true, Device: !m.ridesOutages()})
	}
}

// adjustDelay handles the answer to askIfOff. post_fail_delay still applies.
func (m *Manager) adjustDelay(ev Inquired) {
	n, delay := m.node(ev.About), m.conf.FenceDaemon.PostFailDelay
	switch {
	case n.State != fencePending || n.Victim.Attempts > 0 || !n.SeenToFail:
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

// mayShareOutage reports whether the members may be as cut off as a victim.
func (m *Manager) mayShareOutage(id cluster.NodeID) bool {
	n := m.node(id)
	recent := n.SeenToFail && m.Now-n.Victim.Since < m.longestOutage(id).Milliseconds()
	return m.ridesOutages() && recent && !n.Online && !m.conf.HasNodeMajority(m.online())
}

// inquiredUnreached schedules the next round against a victim once it or its fence device answers.
func (m *Manager) inquiredUnreached(ev Inquired) {
	switch {
	case ev.Finding == FindingOff:
		m.endUnreached(ev.About, m.conf.FenceDaemon.PostFailDelay, false)
	case ev.Finding != FindingNone || ev.DeviceAnswers:
		m.endUnreached(ev.About, m.rejoinDelay(), false)
	}
}

// givesUpDevices ends the wait for the fence devices of a victim if it is over, and reports that.
func (m *Manager) givesUpDevices(id cluster.NodeID) bool {
	switch n := m.node(id); {
	case !n.Victim.Unreached || m.mayShareOutage(id):
		return false
	case n.Online:
		m.endUnreached(id, m.rejoinDelay(), false)
	default:
		m.endUnreached(id, m.conf.FenceDaemon.PostFailDelay, true)
	}
	return true
}

func (m *Manager) endUnreached(id cluster.NodeID, delay time.Duration, watchdogOnly bool) {
	v := &m.node(id).Victim
	v.Unreached, v.Inquiry, v.WatchdogOnly = false, Op{}, watchdogOnly
	m.setNodeState(id, fencePending)
	m.startTimer(delay, fenceTimer, id)
}
