package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Most fence agents reboot a node by switching it off and on. The cluster runs the two steps separately, so
// that recovery does not wait for the second.
//
// The power-on is recorded as pending as soon as the power-off is ordered, because the fencing node can die
// before it reports. Only the agent's metadata shows whether a method can be split into the two steps, so
// PowerOn does nothing for other methods.

// PowerOn tells member On to power a fenced node on again, after a Fence action that may have run only the
// power-off step (Fence.Split). The member responds with PoweredOn.
type PowerOn struct {
	Op     Op
	On     cluster.NodeID
	Victim cluster.NodeID
	Method int
}

// Node returns the member that runs the agent.
func (a PowerOn) Node() cluster.NodeID { return a.On }

func (a PowerOn) String() string { return fmt.Sprintf("power on %d by %d", a.Victim, a.On) }

func (a PowerOn) withIncarnation(i uint64) Action { a.Op.Incarnation = i; return a }

// PoweredOn reports the result of a PowerOn.
type PoweredOn struct {
	Op    Op
	Error string `json:",omitempty"`
}

func (PoweredOn) kind() string { return "power-on" }

func (e PoweredOn) String() string { return "power-on ended" + failure(e.Error) }

func (e PoweredOn) op() Op { return e.Op }

func (e PoweredOn) bare() Event { e.Op.Incarnation = 0; return e }

// pendingPowerOn records a run of a fence method that may have left its victim powered off.
type pendingPowerOn struct {
	Victim cluster.NodeID
	Method int
	By     cluster.NodeID // the member that must power the victim on
	Off    Op             // the Fence operation
	On     Op             // the PowerOn operation; zero until it is ordered
}

func (r *pendingPowerOn) powerOn() PowerOn {
	return PowerOn{Op: r.On, On: r.By, Victim: r.Victim, Method: r.Method}
}

// beginReboot records that the current fence method may leave its victim powered off.
func (m *Manager) beginReboot(id cluster.NodeID) {
	v := &m.node(id).Victim
	switchesPower := v.Method < len(m.methods(id)) && !v.Fabric && !v.Watchdog
	if switchesPower {
		m.dropPowerOns(func(r *pendingPowerOn) bool { return r.Victim == id && r.Method == v.Method })
		m.PendingPowerOns = append(m.PendingPowerOns, &pendingPowerOn{Victim: id, Method: v.Method, By: v.By, Off: v.Op})
	}
}

// poweredOff keeps the pending power-on if the agent ran only the power-off step, and drops it otherwise. The
// power-on does not depend on confirmed fencing: if a miswired device has powered off the wrong host, that
// host must be powered on again.
func (m *Manager) poweredOff(ev Fenced) {
	if !ev.LeftOff {
		m.dropPowerOns(func(r *pendingPowerOn) bool { return r.Off == ev.Op })
	}
}

// issuePowerOns orders each power-on whose power-off has finished or was interrupted. It needs no quorum:
// a host that boots runs no services, and its vote may be needed to regain quorum.
func (m *Manager) issuePowerOns() {
	m.dropPowerOns(func(r *pendingPowerOn) bool { return m.conf.NodeByID(r.Victim) == nil })
	for _, r := range m.PendingPowerOns {
		if r.On == (Op{}) && m.node(r.Victim).Victim.Op != r.Off {
			r.On = m.nextOp()
			m.do(r.powerOn())
		}
	}
}

// poweredOn handles the result of a PowerOn. A failure is not retried, because an administrator may be
// working on the host by then.
func (m *Manager) poweredOn(ev PoweredOn) {
	i := slices.IndexFunc(m.PendingPowerOns, func(r *pendingPowerOn) bool { return r.On == ev.Op })
	if i < 0 {
		return
	}
	r := m.PendingPowerOns[i]
	m.PendingPowerOns = slices.Delete(m.PendingPowerOns, i, i+1)
	if ev.Error != "" {
		m.note(0, "err", "%s may still be off after fencing; switch it on manually: %s", m.nodeName(r.Victim), ev.Error)
		m.addHistory(cluster.Entry{What: cluster.EntryPowerOn, From: r.By, To: r.Victim, Result: cluster.Failure}, reason.Literal(ev.Error))
	}
}

// leavePowerAlone cancels the pending power-on of a node that has rejoined, or for which an administrator has
// run fence_node or fence_ack_manual.
func (m *Manager) leavePowerAlone(id cluster.NodeID) {
	m.dropPowerOns(func(r *pendingPowerOn) bool { return r.Victim == id })
}

// dropPowerOns forgets the matching reboots and stops their agents.
func (m *Manager) dropPowerOns(match func(*pendingPowerOn) bool) {
	m.PendingPowerOns = slices.DeleteFunc(m.PendingPowerOns, func(r *pendingPowerOn) bool {
		if match(r) && r.On != (Op{}) {
			m.do(StopFencing{Op: r.On, On: r.By, Victim: r.Victim})
		}
		return match(r)
	})
}
