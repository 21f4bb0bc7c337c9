package rgmanager

import "fangnetz/internal/model/cluster"

// A cluster that was upgraded from release 0.7 can still have the state of that release's rule for restored holders. All
// replicas must treat it alike while one runs release 0.10. vmRecord.HolderHad and vmRecord.HolderLacks
// are part of protocol 17 for the same reason.

// supersedeHolder ends the role of a holder that has joined without its generation, once another node has reported
// that generation. A holder that has begun to run the VM again stays the holder.
func (m *Manager) supersedeHolder(name string) {
	r, s := m.VMRecords[name], m.Services[name]
	if !r.HolderLacks || len(r.Stored) == 0 {
		return
	}
	r.HolderLacks = false
	m.VMRecords[name] = r
	holder := r.Version.Holder
	idle := s != nil && m.holder(name) == holder && s.Owner != holder
	if idle && !r.Stored.Has(holder) && r.Problem == "" {
		m.renumber(name, r.Version.Term, 0, true)
		s.DefinedOn = 0
	}
}

// numberedAlike reports whether the renumbering after a holder's rollback has given old content the number of that
// holder's next generation. The version that has a holder is then the newer one.
func numberedAlike(a, b cluster.RecordVersion) bool {
	sameNumber := a.Term > 0 && a.Term == b.Term && a.Generation == b.Generation && a.Modified == b.Modified
	return sameNumber && a.Hash != b.Hash && (a.Holder == 0) != (b.Holder == 0)
}
