package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// boot follows a VM from its start until it is ready. It is zero for a VM that was adopted or has migrated.
type boot struct {
	On    cluster.NodeID
	Start Op
	// Delay is the timer for ready_delay. It is zero until the guest has met its condition.
	Delay Op `json:",omitzero"`
}

// GuestReady reports that the agent of a booting guest has connected, or that its ready_program has succeeded.
type GuestReady struct {
	Node    cluster.NodeID
	Service string
	Start   Op // the operation that started the VM
}

func (GuestReady) kind() string     { return "guest ready" }
func (e GuestReady) String() string { return fmt.Sprintf("ready %s on %d", e.Service, e.Node) }

func (s *service) booting() bool { return s.Boot.On != 0 && s.startedOn(s.Boot.On) }

// overdue reports whether a started guest has missed its ready_timeout, and has not become ready since.
func (s *service) overdue() bool {
	return s.Unready && s.State == cluster.Started && s.guest().ProbesReady()
}

// hasReadiness reports whether a VM is ready later than it is started.
func (s *service) hasReadiness() bool { return s.guest().ProbesReady() || s.guest().ReadyDelay > 0 }

// AwaitedReady returns the event that the owner of a booting VM must send when the guest is ready. The second result
// is false if none is awaited.
func (m *Manager) AwaitedReady(name string) (GuestReady, bool) {
	s := m.Services[name]
	if s != nil && s.overdue() && m.unattended(s) {
		return GuestReady{s.Owner, name, s.LastOp}, true
	}
	if s == nil || !s.booting() || s.Boot.Delay != (Op{}) {
		return GuestReady{}, false
	}
	return GuestReady{s.Owner, name, s.Boot.Start}, true
}

// beginBoot is called when a start has succeeded.
func (m *Manager) beginBoot(s *service) {
	s.Unready = s.Turn.Over && s.guest().ProbesReady()
	if s.hasReadiness() && !s.Turn.Over {
		s.Boot = boot{On: s.Owner, Start: s.LastOp}
	}
}

// followBoot ends the boot of a VM that has stopped or moved, and begins the delay of one that has no condition.
func (m *Manager) followBoot(s *service) {
	switch {
	case !s.booting():
		m.endBoot(s)
	case s.Boot.Delay == (Op{}) && !s.guest().ProbesReady():
		m.delayReadiness(s)
	}
}

func (m *Manager) guestReady(ev GuestReady) {
	awaited, ok := m.AwaitedReady(ev.Service)
	switch s := m.Services[ev.Service]; {
	case !ok || awaited != ev:
	case s.Unready:
		s.Unready = false
		m.becomeReady(s)
	default:
		m.delayReadiness(s)
	}
}

func (m *Manager) delayReadiness(s *service) {
	if delay := s.guest().ReadyDelay; delay > 0 {
		s.Boot.Delay = m.startDeadline(s, readyDelayTimer, delay)
	} else {
		m.becomeReady(s)
	}
}

func (m *Manager) becomeReady(s *service) {
	m.note(s.Owner, "notice", "%s is ready", s.name)
	if len(s.successors) > 0 {
		m.addEntry(cluster.Entry{Began: s.Changed, Service: s.name, What: cluster.EntryReady, To: s.Owner})
	}
	m.endBoot(s)
}

func (m *Manager) endBoot(s *service) {
	m.keepTimer(s, &s.Boot.Delay, "", 0)
	s.Boot = boot{}
}
