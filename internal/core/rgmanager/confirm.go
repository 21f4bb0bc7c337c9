package rgmanager

import (
	"slices"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// fencingClaimed takes an agent's success. A node that was cut off from its storage
// runs on; it is put out of the ring, where its cmand then ends its VMs. So does one whose
// own watchdog has ended them already.
func (m *Manager) fencingClaimed(id cluster.NodeID) {
	n := m.node(id)
	v := &n.Victim
	m.move(id, fenceClaimed)
	if (v.Fabric || v.Watchdog) && n.Online {
		m.do(Evict{On: v.By, Victim: id})
	}
	if !n.Online {
		m.gone(id)
		return
	}
	m.note(v.By, "warning", "%s is still a cluster member although the fence agent reported success; waiting %s", m.nodeName(id), m.conf.RingTimeout())
	m.startTimer(m.conf.RingTimeout(), ringTimer, id)
}

// outlive is how long after its loss a node that is cut off from its storage
// alone may continue to run its VMs. Services cannot be killed: a node that does not stop
// them resets itself after inquorate_timeout.
func (m *Manager) outlive() time.Duration {
	if slices.ContainsFunc(m.conf.Services, func(c conf.Service) bool { return c.VM == nil }) {
		return m.Timeouts().FabricServices
	}
	return m.Timeouts().FabricVMWait
}

// gone continues when the victim has left the ring. One that still has its power
// has to have ended its VMs by itself.
func (m *Manager) gone(id cluster.NodeID) {
	if m.node(id).Victim.Fabric && m.timerRuns(outliveTimer, id) {
		return
	}
	m.fencingConfirmed(id)
}

// outlived is called when a victim without its storage must have ended its
// VMs. One that has come back into the ring meanwhile, without its cmand, is put out again.
func (m *Manager) outlived(id cluster.NodeID) {
	switch n := m.node(id); {
	case n.State != fenceClaimed:
	case !n.Online:
		m.fencingConfirmed(id)
	case !m.timerRuns(ringTimer, id):
		m.fencingClaimed(id)
	}
}

// stillInRing tries the next method: what was claimed cannot be true.
func (m *Manager) stillInRing(id cluster.NodeID) {
	n := m.node(id)
	if n.State != fenceClaimed || !n.Online {
		return
	}
	v := &n.Victim
	a := cluster.Attempt{Device: "?"}
	if i := len(v.Tried) - 1; i >= 0 {
		a = v.Tried[i].Attempt
		v.Tried = v.Tried[:i]
	}
	why := m.untrue(id)
	m.note(v.By, "err", "fence %s: %s: %s", m.nodeName(id), describe(a), why)
	v.ByHand = ""
	m.attempted(id, a, why)
	v.Method++
	m.tryMethod(id)
}

// untrue says why a success that was reported is none.
func (m *Manager) untrue(id cluster.NodeID) reason.Reason {
	return reason.New(whyFalseSuccess, m.nodeName(id), m.conf.RingTimeout())
}

// fencingConfirmed ends a fencing: the agent reported success, and the victim is gone.
func (m *Manager) fencingConfirmed(id cluster.NodeID) {
	n := m.node(id)
	v := &n.Victim
	if v.Fabric {
		n.apply(onFenced)
	}
	m.note(v.By, "notice", "fence %s success", m.nodeName(id))
	why := v.Why.String()
	if i := len(v.Tried) - 1; i >= 0 {
		why += "; " + describe(v.Tried[i].Attempt)
	}
	m.record(cluster.Entry{Began: v.Since, What: "fence", By: v.ByHand, From: v.By, To: id, Reason: why})
	own := v.Watchdog // it ends what runs, and resets the host only if that fails
	m.confirmDown(id)
	n.SaidOff = n.SaidOff && !own
}
