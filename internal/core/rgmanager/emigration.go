package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A VM has emigrated if another tool has migrated it off its node, and no member runs it. It may run on a host outside
// the cluster, which neither a search nor fencing reaches. It therefore stays stopped until it returns, or until an
// administrator disables and enables it. The same holds for a VM that comes back into cluster.conf, and that no member has
// defined any more.

// emigration is the state of such a VM. It is part of the Intent, and survives a cold start.
type emigration string

const (
	emigrated          emigration = "waiting"
	emigrationAccepted emigration = "accepted" // an administrator has disabled the VM since
)

var whyEmigrated = reason.Define("emigrated", "it was migrated away outside cluster control, and may be running on a host that is no member; "+
	"migrate it back, or make sure that it is off and run 'clusvcadm -d {0}' and 'clusvcadm -e {0}'; that also holds if it was undefined outside cluster.conf")

func (m *Manager) setEmigration(s *service, e emigration) {
	m.setReturned(s, false)
	if s.Emigration != e {
		s.Emigration = e
		m.intentChanged()
	}
}

// noteOutsiders keeps what a node's answer to a search says about guests that the cluster does not control.
func (m *Manager) noteOutsiders(s *service, id cluster.NodeID, seen FindResult) {
	j := s.Job
	j.Emigrated = j.Emigrated || seen.Emigrated && m.holder(s.name) == id
	if seen.Undefined && m.protocol >= featureReturnedVMs {
		j.Undefined = j.Undefined.With(id)
	}
	if seen.Firmware && m.protocol >= featureRepeatedSearch {
		j.Firmware = j.Firmware.With(id)
	}
	if seen.DiskUser != "" {
		j.DiskUser = seen.DiskUser + " on " + m.nodeName(id)
	}
	m.noteDeviceUses(j, id, seen.DeviceUses)
}

// concludeEmigration is called when all nodes have answered a search.
func (m *Manager) concludeEmigration(s *service) {
	j := s.Job
	undefined := s.Returned && len(j.Undefined) > 0 && all(m.answering(), func(id cluster.NodeID) bool { return j.Undefined.Has(id) || j.Unknown.Has(id) })
	switch {
	case len(j.RunningOn) > 0:
		m.setEmigration(s, "")
	case (j.Emigrated || undefined) && s.Emigration == "":
		m.setEmigration(s, emigrated)
		m.note(0, "err", "%s is not started: %s", s.name, reason.New(whyEmigrated, s.name))
	}
}

// mayHaveReturned reports whether the next look of a VM's holder can set service.Returned, or the last one has.
func (m *Manager) mayHaveReturned(s *service) bool {
	_, marked := m.Unwatched[s.name]
	return m.protocol >= featureReturnedVMs && (s.Returned || marked)
}

func (m *Manager) setReturned(s *service, returned bool) {
	if s.Returned != returned && m.protocol >= featureReturnedVMs {
		s.Returned = returned
		m.intentChanged()
	}
}

// MissesEmigration reports whether only a report of the owner would reveal that a VM has emigrated. A frozen VM gets
// no recovery, and therefore no search.
func (m *Manager) MissesEmigration(name string) bool {
	s := m.Services[name]
	unwatched := s != nil && s.Job == nil && (s.Frozen || m.inMaintenance())
	return unwatched && s.State == cluster.Started && s.Emigration == ""
}
