package rgmanager

import (
	"maps"
	"slices"

	"fangnetz/internal/model/cluster"
)

// A node of release 0.7 cannot tell that it has been restored from a backup. In protocol 14, the manager infers that from
// the order of the reports. This file ends with that protocol, as do vmRecord.HolderHad and vmRecord.HolderLacks.

func (m *Manager) infersRollbacks() bool { return m.protocol < featureBasis }

// inferRollbacks examines the inventory of a joining node. The holder created the latest generation of a record, so a
// holder that lacks this generation has been rolled back to older state. The holder's libvirt definition then
// stops being authoritative. An owner may only have restarted before it stored the generation, unless `had` says
// that it has stored it before, or it has lost an earlier generation too, or its host has rebooted.
//
// If no node has the generation, the holder's libvirt is the best source. That does not hold if the holder has
// gone back to an older generation. The VM then waits until an administrator chooses a copy.
func (m *Manager) inferRollbacks(ev RecordsReported, had map[string]bool, before map[string]cluster.RecordVersion) {
	for _, s := range m.order {
		r, holder := m.VMRecords[s.name], m.holder(s.name)
		isNews := holder == ev.Node || r.Version != before[s.name]
		lacksIt := m.node(holder).isMember() && !m.AwaitsInventory(holder) && !r.Stored.Has(holder)
		lostEarlier := r.Version.Holder == ev.Node && ev.Stored[s.name].Generation < r.HolderHad
		lostIt := holder == ev.Node && (had[s.name] || lostEarlier)
		rolledBack := lacksIt && (s.Owner != holder || lostIt || holder == ev.Node && m.node(holder).Rebooted)
		wentBack := lostIt && !ev.Stored[s.name].IsZero()
		supersedes := len(r.Stored) > 0 || wentBack
		switch {
		case !isNews || !rolledBack || r.Problem != "":
		case supersedes:
			m.renumber(s.name, r.Version.Term, 0, len(r.Stored) > 0)
			s.DefinedOn = 0
		case r.Version.Holder == holder:
			r.HolderLacks = true
			m.VMRecords[s.name] = r
		}
	}
	for _, name := range slices.Sorted(maps.Keys(had)) { // a VM outside cluster.conf may be added again
		r := m.VMRecords[name]
		lostIt := had[name] && r.Version.Holder == ev.Node && !r.Stored.Has(ev.Node)
		if m.Services[name] == nil && lostIt && len(r.Stored) > 0 {
			m.renumber(name, r.Version.Term, 0, true)
		}
	}
}

// supersedeHolder applies the rule of Manager.inferRollbacks to a report that has come after the holder's
// inventory. A holder that has begun to run the VM again stays the holder.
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

// storedGeneration returns the latest generation of a VM record that a node is known to have stored, or 0.
func (m *Manager) storedGeneration(name string, id cluster.NodeID) uint64 {
	switch r := m.VMRecords[name]; {
	case r.Stored.Has(id):
		return r.Version.Generation
	case r.Version.Holder == id:
		return r.HolderHad
	}
	return 0
}

// numberedAlike reports whether the renumbering after a holder's rollback has given old content the number of that
// holder's next generation. The version that has a holder is then the newer one.
func numberedAlike(a, b cluster.RecordVersion) bool {
	sameNumber := a.Term > 0 && a.Term == b.Term && a.Generation == b.Generation && a.Modified == b.Modified
	return sameNumber && a.Hash != b.Hash && (a.Holder == 0) != (b.Holder == 0)
}
