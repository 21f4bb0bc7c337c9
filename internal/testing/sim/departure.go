package sim

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// abandonment is a planned departure of a node that had the newest record of a VM, while members
// that could have received that record stayed.
type abandonment struct {
	version cluster.RecordVersion
	by      cluster.NodeID
	at      int64
	stayed  []*process
}

// noteDeparture notes the records that a node has when its quorum allows it to leave.
func (s *Sim) noteDeparture(p *process, m *rgmanager.Manager) {
	before := p.released
	if p.released = m.Released(p.h.ID); before || !p.released || !m.Quorate {
		return
	}
	var stayed []*process
	for _, h := range s.hosts {
		if o := h.proc; o != nil && slices.Contains(p.members, o.member()) && isMember(m, h.ID) && !m.Empties(h.ID) {
			stayed = append(stayed, o)
		}
	}
	for name, r := range m.VMRecords {
		if !r.Version.IsZero() && p.records.Has(name, r.Version) {
			s.abandoned[name] = abandonment{r.Version, p.h.ID, s.now, stayed}
		}
	}
}

// wasAbandoned reports whether a node took the newest record of a VM along in a planned departure,
// although a member that still runs was there to receive it.
func (s *Sim) wasAbandoned(m *rgmanager.Manager, name string) bool {
	a := s.abandoned[name]
	couldReceive := func(p *process) bool { return !p.dead && p.h.slow == 0 && p.stalledUntil < a.at }
	return a.version == m.VMRecords[name].Version && s.now-a.at >= calm && slices.ContainsFunc(a.stayed, couldReceive)
}

// checkRecordsAvailable fails if a VM is down because its newest record has left the quorum (I15).
func (s *Sim) checkRecordsAvailable() {
	p := s.inStep()
	if p == nil {
		return
	}
	m := p.core.Manager()
	for _, name := range m.Names() {
		waits := s.recordAway(m, name) && len(s.runsOn(name)) == 0
		if waits && s.violated(i15Record, subject{manager: m, service: name}, true) {
			s.fail("I15", "%s cannot start, because node %d has left before another member had its newest record", name, s.abandoned[name].by)
		}
	}
}
