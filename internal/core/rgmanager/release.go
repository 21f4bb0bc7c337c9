package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// ReleaseProposed submits a cluster.conf that lacks a VM, which must keep running.
type ReleaseProposed struct {
	Proposed
	Release Release
}

func (ReleaseProposed) kind() string { return "release proposed" }

func (e ReleaseProposed) String() string {
	return fmt.Sprintf("proposed release of %s from %d", e.Release.Service, e.From)
}

// Proposal returns the update of cluster.conf that an event submits, if any.
func Proposal(ev Event) (p Proposed, ok bool) {
	if release, ok := ev.(ReleaseProposed); ok {
		return release.Proposed, true
	}
	p, ok = ev.(Proposed)
	return p, ok
}

// Release names the VM that an update leaves running. The VM stays under the cluster's control until the step that
// activates the update, so a release that fails or is interrupted leaves nothing to undo.
type Release struct {
	Service string
	// Owner is the node on which the VM was defined in libvirt for its time outside the cluster, or 0 if it was off.
	Owner cluster.NodeID
}

// releaseObstacle returns why a VM cannot be released now, or "" if it can or if r is nil.
func (m *Manager) releaseObstacle(r *Release) string {
	if r == nil {
		return ""
	}
	switch s := m.Services[r.Service]; {
	case s == nil || s.removed:
		return "it was removed meanwhile"
	case s.Job != nil && s.Job.Kind != locateOnly || s.SlotWait != nil || !s.State.Freezable():
		return "the cluster is starting, stopping or moving it; try again"
	case s.Owner != r.Owner:
		return "it has started, stopped or moved meanwhile; try again"
	case s.Owner != 0 && !m.node(s.Owner).hasReported():
		return "its node " + m.nodeName(s.Owner) + " does not answer"
	}
	return ""
}
