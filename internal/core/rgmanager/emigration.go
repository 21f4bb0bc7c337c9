package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A VM has emigrated if another tool has migrated it off its node, and no member runs it. It may run on a host outside
// the cluster, which neither a search nor fencing reaches. It therefore stays stopped until it returns, or until an
// administrator disables and enables it.

// emigration is the state of such a VM. It is part of the Intent, and survives a cold start.
type emigration string

const (
	emigrated          emigration = "waiting"
	emigrationAccepted emigration = "accepted" // an administrator has disabled the VM since
)

var whyEmigrated = reason.Define("emigrated", "it was migrated away outside cluster control, and may be running on a host that is no member; "+
	"migrate it back, or make sure that it is off and run 'clusvcadm -d {0}' and 'clusvcadm -e {0}'")

func (m *Manager) setEmigration(s *service, e emigration) {
	if s.Emigration != e {
		s.Emigration = e
		m.intentChanged()
	}
}

// noteOutsiders keeps what a node's answer to a search says about guests that the cluster does not control.
func (m *Manager) noteOutsiders(s *service, id cluster.NodeID, seen FindResult) {
	j := s.Job
	j.Emigrated = j.Emigrated || seen.Emigrated && m.holder(s.name) == id
	if seen.DiskUser != "" {
		j.DiskUser = seen.DiskUser + " on " + m.nodeName(id)
	}
	m.noteDeviceUses(j, id, seen.DeviceUses)
}

// concludeEmigration is called when all nodes have answered a search.
func (m *Manager) concludeEmigration(s *service) {
	switch j := s.Job; {
	case len(j.RunningOn) > 0:
		m.setEmigration(s, "")
	case j.Emigrated && s.Emigration == "":
		m.setEmigration(s, emigrated)
		m.note(0, "err", "%s is not started: %s", s.name, reason.New(whyEmigrated, s.name))
	}
}

// MissesEmigration reports whether only a report of the owner would reveal that a VM has emigrated. A frozen VM gets
// no recovery, and therefore no search.
func (m *Manager) MissesEmigration(name string) bool {
	s := m.Services[name]
	unwatched := s != nil && s.Job == nil && (s.Frozen || m.inMaintenance())
	return unwatched && s.State == cluster.Started && s.Emigration == ""
}
