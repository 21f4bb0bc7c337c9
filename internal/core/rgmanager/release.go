package rgmanager

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Removing a VM from cluster.conf does not stop its guest (I43). The guest becomes one of its node's unmanaged guests,
// and the start guard refuses a second copy for as long as that node reports it running.

// keepsRunning reports whether the removal of a service leaves its guest alone.
func (m *Manager) keepsRunning(s *service) bool {
	return s.conf.VM != nil && m.protocol >= featureReleasedVMs
}

// working reports whether an operation is under way that only the cluster can complete.
func (s *service) working() bool {
	return s.Job != nil && s.Job.Kind != locateOnly || s.PendingMigration != nil || s.DiskMove.Active()
}

// returnsGuest reports whether the job of a removed VM has stopped its guest only to start it again.
func (m *Manager) returnsGuest(s *service) bool {
	return m.keepsRunning(s) && s.Job.From != 0 && (s.Job.Kind == relocate || s.Job.Kind == restart)
}

// release ends the management of a removed VM.
func (m *Manager) release(s *service) {
	if s.Owner != 0 {
		m.note(s.Owner, "notice", "%s removed from the config, but I am not stopping it.", s.name)
		m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryRemove, From: s.Owner, To: s.Owner}, reason.New(whyReleasedVM))
	} else {
		m.note(0, "notice", "%s was removed from the config", s.name)
	}
	for _, id := range s.MayRun {
		if id == s.Owner || id == s.UnmanagedOn || s.State == cluster.Failed || !m.node(id).hasReported() {
			m.node(id).Size = m.node(id).Size.withGuest(cluster.Guest{Name: s.conf.Name, Size: s.Demand.Size, Running: true})
		}
	}
	m.drop(s)
	m.makeOrphan(s, orphan{Frozen: s.Owner != 0, Resources: s.conf.Resources})
}

// withGuest returns a copy that lists an unmanaged guest, until the node's next measurement.
func (h HostSize) withGuest(g cluster.Guest) HostSize {
	h.Unmanaged = append(filter(h.Unmanaged, func(o cluster.Guest) bool { return o.Name != g.Name }), g)
	slices.SortFunc(h.Unmanaged, func(a, b cluster.Guest) int { return strings.Compare(a.Name, b.Name) })
	return h
}

func (h HostSize) runs(service string) bool {
	return slices.ContainsFunc(h.Unmanaged, func(g cluster.Guest) bool { return g.Running && "vm:"+g.Name == service })
}

// noteEndedGuests forgets the released VMs that a node's new measurement no longer shows as running.
func (m *Manager) noteEndedGuests(id cluster.NodeID, now HostSize) {
	for name := range m.Orphans {
		if n := m.node(id); m.protocol >= featureReleasedVMs && n.isMember() && n.Size.runs(name) && !now.runs(name) {
			m.ruleOutOrphan(name, id, probedThere)
		}
	}
}

// ReleasedVMs returns the nodes that run each VM that has left cluster.conf, by service name. A lost node counts until it
// has been fenced.
func (m *Manager) ReleasedVMs() map[string]cluster.NodeIDs {
	all := map[string]cluster.NodeIDs{}
	for id, n := range m.allNodes {
		for _, g := range n.Size.Unmanaged {
			name := "vm:" + g.Name
			wasManaged := !m.VMRecords[name].Version.IsZero() || len(m.Orphans[name].MayRun) > 0
			if g.Running && wasManaged && !n.down() && m.Services[name] == nil {
				all[name] = all[name].With(id)
			}
		}
	}
	return all
}

// ReleasedRefusal returns why libvirt must not start a VM outside cluster.conf on a node, or "".
func (m *Manager) ReleasedRefusal(name string, on cluster.NodeID) string {
	others := m.ReleasedVMs()[name].Without(on)
	if len(others) == 0 || m.protocol < featureReleasedVMs {
		return ""
	}
	return name + " has left cluster.conf, and still runs on " + m.names(others) + "; shut it down there first, or migrate it with virsh"
}

// ReleaseOf returns what an update must carry to leave a VM running while a member has release 0.12, and otherwise nil.
func (m *Manager) ReleaseOf(name string) *Release {
	if s := m.Services[name]; s != nil && !m.keepsRunning(s) {
		return &Release{Service: name, Owner: s.Owner}
	}
	return nil
}

// ReleaseProposed submits a cluster.conf that lacks a VM, which must keep running. Only protocol 19 needs it.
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
	// Owner is the node that ran the VM at the time of the request, or 0 if it was off.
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
