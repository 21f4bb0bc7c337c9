package rgmanager

import (
	"fmt"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

var whyGuestShutdown = reason.Define("guest-shutdown", "the guest has shut itself down, and guest_shutdown is disable")

// guest returns the guest attributes of a service. A snapshot lacks those of a removed service.
func (s *service) guest() conf.Guest {
	if s.removed {
		return conf.Guest{}
	}
	return s.conf.Guest()
}

// AgentChanged reports the state of the guest agent in a VM with heartbeat="agent".
type AgentChanged struct {
	Node    cluster.NodeID
	Service string
	Op      Op // as in Broken
	State   cluster.AgentState
}

func (AgentChanged) kind() string { return "agent" }
func (e AgentChanged) String() string {
	return fmt.Sprintf("agent of %s on %d: %s", e.Service, e.Node, e.State)
}

// needsPings reports whether the owner pings the guest agent. For ready="agent", it only looks for the channel.
func (s *service) needsPings() bool {
	g := s.guest()
	return g.Heartbeat || g.ReadyAgent && g.ReadyProgram == "" && (s.Agent == "" || s.Agent == cluster.AgentNoChannel)
}

// ProbedGuests returns the started VMs of a node that are not ready yet or have a heartbeat.
func (m *Manager) ProbedGuests(id cluster.NodeID) (names []string) {
	for _, s := range m.probedGuests {
		if s.startedOn(id) && (s.booting() || s.overdue() || s.needsPings()) {
			names = append(names, s.name)
		}
	}
	return names
}

// WatchesHeartbeat reports whether a node must ping the agent of a VM now.
func (m *Manager) WatchesHeartbeat(name string, id cluster.NodeID) bool {
	s := m.Services[name]
	configured := s != nil && s.needsPings()
	return configured && s.startedOn(id) && m.unattended(s)
}

// ExcusesSilence reports whether a fault of the owner can explain why a guest does nothing.
func (m *Manager) ExcusesSilence(name string) bool { return m.ownerFault(m.Services[name]) }

// hangs reports whether a guest is hung on a node that is fit for it.
func (m *Manager) hangs(s *service) bool {
	return s.Impairment.Fault == cluster.FaultHung && s.guest().Heartbeat && !m.ownerFault(s)
}

// staysOff reports whether a VM that has stopped is disabled instead of recovered. While its node is being emptied,
// the shutdown may have come from the host.
func (m *Manager) staysOff(s *service, ev Broken) bool {
	ownStop := m.Stopping || m.node(ev.Node).leaves()
	wanted := ev.ByGuest && s.guest().StaysOff
	return wanted && !ownStop && len(s.MayRun) == 1
}
