package rgmanager

import (
	"cmp"
	"fmt"
	"maps"

	"fangnetz/internal/model/cluster"
)

// A record outlives the removal of its VM from cluster.conf, but no node updates it any more. One rule keeps
// the VM from starting on such a record when it is added again:
//
//	A record that nobody has watched is stale until its holder has looked again.
//
// The marks of these records are part of the Intent, so they survive restarts and reach the nodes that were
// away.

// unwatched marks the record of a VM that is or was outside cluster.conf.
type unwatched struct {
	// Holder is the last node known to have had the VM. It replaces the holder of Version and of older versions.
	Holder  cluster.NodeID
	Version cluster.RecordVersion
	// Wiped is set if Holder has returned without its state, as after a reinstallation. It can then confirm nothing.
	Wiped bool `json:",omitempty"`
}

// RunsUnwatched reports that a node runs a VM that has a record but is not in cluster.conf.
type RunsUnwatched struct {
	Node    cluster.NodeID
	Service string
}

func (RunsUnwatched) kind() string { return "runs unwatched" }

func (e RunsUnwatched) String() string {
	return fmt.Sprintf("%s runs unwatched on %d", e.Service, e.Node)
}

// AwaitsUnwatched reports whether ev would give a record another holder.
func (m *Manager) AwaitsUnwatched(ev RunsUnwatched) bool {
	_, marked := m.Unwatched[ev.Service]
	return marked && m.Quorate && m.Services[ev.Service] == nil && m.holder(ev.Service) != ev.Node
}

// runsUnwatched follows a VM that an administrator has migrated or started outside the cluster.
func (m *Manager) runsUnwatched(ev RunsUnwatched) {
	if m.AwaitsUnwatched(ev) {
		m.markUnwatched(ev.Service, ev.Node)
	}
}

func (m *Manager) markUnwatched(name string, holder cluster.NodeID) {
	version := m.VMRecords[name].Version
	if marked := m.Unwatched[name].Version; marked.Compare(version) > 0 {
		version = marked
	}
	if version.IsZero() {
		return
	}
	if m.Unwatched == nil {
		m.Unwatched = map[string]unwatched{}
	}
	m.Unwatched[name] = unwatched{Holder: holder, Version: version}
	m.intentChanged()
}

// restoreUnwatched adopts stored marks. No node is sent the record of a VM outside cluster.conf, so a mark can be all
// that the members know of the newest version.
func (m *Manager) restoreUnwatched(marks map[string]unwatched) {
	m.Unwatched = maps.Clone(marks)
	for name, mark := range marks {
		if mark.Version.Compare(m.VMRecords[name].Version) > 0 {
			m.setVMRecord(name, vmRecord{Version: mark.Version})
		}
	}
}

// markUnlisted marks the records of VMs that left cluster.conf without a mark, for example while the cluster
// was down or ran an older release.
func (m *Manager) markUnlisted() {
	if !m.Quorate {
		return
	}
	var unlisted []string
	for name := range m.VMRecords {
		if _, marked := m.Unwatched[name]; !marked && m.Services[name] == nil {
			unlisted = append(unlisted, name)
		}
	}
	for _, name := range unlisted { // the order does not affect the result
		m.markUnwatched(name, m.holder(name))
	}
}

// markLeftBehind marks the record of a removed VM that may still run on an absent node. That node's cluster.conf may
// lack the VM, so that neither its cmand nor its watchdog would end it.
func (m *Manager) markLeftBehind(s *service) {
	_, marked := m.Unwatched[s.name]
	holder := m.holder(s.name)
	leftBehind := s.MayRun.Has(holder) && !m.node(holder).isMember()
	if leftBehind && !marked {
		m.markUnwatched(s.name, holder)
	}
}

// suspectHolder notes that a joining node may run the VMs whose records await it, because watchdog fencing does not end
// a VM that the node does not manage.
func (m *Manager) suspectHolder(id cluster.NodeID) {
	for _, s := range m.order {
		if s.State != cluster.Started && m.awaitedHolder(s.name) == id {
			s.suspect(id)
		}
	}
}

// markWiped notes the marked records that a joining node created and has lost. `stored` is its inventory.
func (m *Manager) markWiped(id cluster.NodeID, stored map[string]cluster.RecordVersion) {
	for name, mark := range m.Unwatched {
		if created := mark.Holder == id && mark.Version.Holder == id; created && stored[name].IsZero() && !mark.Wiped {
			mark.Wiped = true
			m.Unwatched[name] = mark
			m.intentChanged()
		}
	}
}

// markWatched notes that a record describes its VM again.
func (m *Manager) markWatched(ev RecordChanged) {
	if _, marked := m.Unwatched[ev.Service]; marked {
		delete(m.Unwatched, ev.Service)
		s := m.Services[ev.Service]
		m.setReturned(s, ev.Undefined && s.Owner == 0)
		m.intentChanged()
	}
}

// awaitedHolder returns the node that must look at a VM before its record can be used, or 0. A record without
// a holder awaits nobody.
func (m *Manager) awaitedHolder(name string) cluster.NodeID {
	switch mark, marked := m.Unwatched[name]; {
	case mark.Wiped:
		return mark.Holder
	case marked:
		return m.holder(name)
	}
	return 0
}

// holderMissing reports whether the record of a VM awaits a node that cannot look at it.
func (m *Manager) holderMissing(name string) bool {
	id := m.awaitedHolder(name)
	return id != 0 && (!m.node(id).isMember() || m.Unwatched[name].Wiped)
}

// whyUnwatched explains why the record of a VM awaits its holder. It returns "" if it does not.
func (m *Manager) whyUnwatched(name string) string {
	id := m.awaitedHolder(name)
	if id == 0 {
		return ""
	}
	since := "has not checked it since"
	if m.Unwatched[name].Wiped {
		since = "has lost its VM records since"
	}
	return fmt.Sprintf("%s may have changed on %s while it was not in cluster.conf, and that node %s", name, m.nodeName(id), since)
}

// knownStale returns why a node other than the holder cannot start a VM from its record, or "". It ignores a
// holder that is about to look.
func (m *Manager) knownStale(name string) string {
	if !m.holderMissing(name) {
		return m.VMRecords[name].Problem
	}
	return cmp.Or(m.VMRecords[name].Problem, m.whyUnwatched(name))
}

// unwatchedFor returns StartRecord.Unwatched for the start of a VM.
func (m *Manager) unwatchedFor(name string) map[string]string {
	var why map[string]string
	for other := range m.Unwatched {
		mayBeFormerName := m.Services[other] == nil && m.holderMissing(other)
		if mayBeFormerName || other == name && m.awaitedHolder(name) != 0 {
			if why == nil {
				why = map[string]string{}
			}
			why[other] = m.whyUnwatched(other)
		}
	}
	return why
}

// keptRecords returns cluster.Status.KeptRecords.
func (m *Manager) keptRecords() map[string]cluster.NodeID {
	var kept map[string]cluster.NodeID
	for name, r := range m.VMRecords {
		if m.Services[name] != nil || r.Version.IsZero() {
			continue
		}
		if kept == nil {
			kept = map[string]cluster.NodeID{}
		}
		if kept[name] = 0; m.holderMissing(name) {
			kept[name] = m.awaitedHolder(name)
		}
	}
	return kept
}
