package rgmanager

import (
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// watchdogMethod returns the index of a fence_watchdog method that would fence a victim, or -1.
func (m *Manager) watchdogMethod(id cluster.NodeID) int {
	n := m.node(id)
	return slices.IndexFunc(m.methods(id), func(method conf.FenceMethod) bool {
		return len(method.Devices) == 1 && m.selfFencing(method) && m.selfFence(id) > 0 && m.ineffective(method, id, n.Victim.By).IsZero()
	})
}

// witnessMayEnd reports whether the wait for the victim's watchdog runs beside its current fence method. A fabric
// agent is never interrupted. During an update, the victim may already have a cluster.conf without the witness.
func (m *Manager) witnessMayEnd(id cluster.NodeID) bool {
	return m.conf.HasWitness() && m.Update == nil && !m.node(id).Victim.Fabric && m.watchdogMethod(id) >= 0
}

// Witnessed returns the result of a method that the witness has ended. The agent may have switched the victim off.
func (a Fence) Witnessed() Fenced {
	return Fenced{Op: a.Op, Victim: a.Victim, Witnessed: true, LeftOff: a.Split}
}

// witnessed attributes a victim's fencing to its fence_watchdog method.
func (m *Manager) witnessed(id cluster.NodeID) {
	v := &m.node(id).Victim
	v.Watchdog = true
	if i := m.watchdogMethod(id); i >= 0 {
		method := m.methods(id)[i]
		m.attempted(id, cluster.Attempt{Method: method.Name, Device: method.Devices[0].Name, Agent: "fence_watchdog"}, reason.Reason{})
	}
}

// SoleIn returns the sequence number of the membership if the only member's claim on the witness should never expire,
// and otherwise 0. Its guests then outlast any outage of the storage. During a rolling reboot, the returning peer must
// be able to take over by itself.
func (m *Manager) SoleIn() uint64 {
	if m.PeerDown() && m.Rolling.active() == nil {
		return m.Ring.Seq
	}
	return 0
}

// PeerDown reports whether the only member of a pair knows that the other node has left or has been fenced.
func (m *Manager) PeerDown() bool {
	return m.Quorate && len(m.conf.Nodes) == 2 && m.anyNode((*node).down)
}
