package rgmanager

import (
	"fmt"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// The owner of a VM runs a disk move (see package local). The manager shows its progress, records its result, and
// keeps two moves from writing to one target.

// DiskMoved reports the progress or the end of a disk move.
type DiskMoved struct {
	Service string
	Move    cluster.DiskMove
}

func (DiskMoved) kind() string { return "disk moved" }

func (e DiskMoved) String() string {
	return fmt.Sprintf("disk move of %s on %d: %s%s", e.Service, e.Move.Node, e.Move.Phase, failure(e.Move.Problem))
}

// DiskMove returns the latest disk move of a VM, or nil. The caller must not modify it.
func (m *Manager) DiskMove(name string) *cluster.DiskMove {
	if s := m.Services[name]; s != nil {
		return s.DiskMove
	}
	return nil
}

func (s *service) movesDiskOn(id cluster.NodeID) bool {
	return s.DiskMove.Active() && s.DiskMove.Node == id
}

func (m *Manager) diskMoved(ev DiskMoved) {
	s, mv := m.Services[ev.Service], ev.Move
	if s == nil || !s.MayRun.Has(mv.Node) {
		return
	}
	if hasEnded := s.DiskMove != nil && s.DiskMove.ID == mv.ID && !s.DiskMove.Active(); hasEnded {
		return
	}
	if rival := m.TargetRival(s.name, mv); rival != "" && mv.Phase == cluster.DiskAnnounced {
		mv.Phase, mv.Problem = cluster.DiskEnded, rival
	}
	if copied := mv.Phase == cluster.DiskCopied && (s.DiskMove == nil || s.DiskMove.Phase != mv.Phase); copied {
		m.proveWrites(s)
	}
	m.setDiskMove(s, mv)
}

// proveWrites has each member store the record of a VM again. The guest is paused only after all have done so.
func (m *Manager) proveWrites(s *service) {
	if v := m.VMRecords[s.name].Version; m.RecordDurable(s.name) {
		m.renumber(s.name, v.Term, v.Holder, true)
	}
}

// TargetRival describes the move of another VM to the target of mv, or returns "".
func (m *Manager) TargetRival(name string, mv cluster.DiskMove) string {
	for _, o := range m.order {
		if o.name == name || !o.DiskMove.Active() {
			continue
		}
		if o.DiskMove.To == mv.To || mv.Device != "" && o.DiskMove.Device == mv.Device {
			return "a disk of " + o.name + " is being moved to the same target"
		}
	}
	return ""
}

func (m *Manager) setDiskMove(s *service, mv cluster.DiskMove) {
	if s.DiskMove = &mv; mv.Active() {
		return
	}
	e := cluster.Entry{Service: s.name, What: cluster.EntryMoveDisk, By: mv.By, From: mv.Node, To: mv.Node}
	if mv.Problem != "" {
		e.Result = cluster.Failure
	}
	m.addHistory(e, reason.Combine(whyDetail, reason.Literal(mv.Describe()), reason.Literal(mv.Problem)))
}

// abandonDiskMove ends the disk move of a VM that no longer runs on a node.
func (m *Manager) abandonDiskMove(s *service, id cluster.NodeID) {
	if s.movesDiskOn(id) {
		mv := *s.DiskMove
		mv.Phase, mv.Problem = cluster.DiskEnded, "the VM no longer runs on "+m.nodeName(id)+"; "+WhichImage(s.name)
		m.setDiskMove(s, mv)
	}
}

// WhichImage is the advice after a disk move whose outcome is not known.
func WhichImage(service string) string {
	return "before you delete an image, check with 'cmand record list " + service + "' which one the VM uses"
}

// RecordDurable reports whether all members have stored the newest record of a VM, and no later quorum can miss it.
// A two_node pair that does not wait for newer state gives only the first guarantee. Its lost peer has a quorum of
// its own until it is fenced.
func (m *Manager) RecordDurable(name string) bool {
	status := m.RecordStatus(name)
	return m.Quorate && status != nil && status.Current() && m.EpochStampDurable() && !m.contested()
}

// RecordSurvives is like Manager.RecordDurable, but treats a member that lacks the record like an absent node: either
// the others are a majority, or the quorum disk shows that it has missed a change.
func (m *Manager) RecordSurvives(name string) bool {
	status, stored := m.RecordStatus(name), m.VMRecords[name].Stored
	if !m.Quorate || status == nil || status.Problem != "" || len(stored) == 0 || !m.EpochStampDurable() {
		return false
	}
	if !m.conf.DisjointQuorums() {
		return m.ExpectedOverride == 0 && m.tally(m.conf, stored).Enough()
	}
	lags := func(id cluster.NodeID) bool { return m.Roster.Of(id) == epoch.Lagging }
	return m.WritesEpochStamp() && !m.AwaitsDiskEpoch() && all(status.Behind, lags)
}

// DiskSwitchObstacle returns why a guest must not be paused for the switch to a new image, or "". The pause lasts
// until the record is durable.
func (m *Manager) DiskSwitchObstacle(name string) string {
	mayMissRecord := m.conf.DisjointQuorums() && !m.conf.WaitsIfStale()
	for id, n := range m.allNodes {
		if state := n.unsettled(); state != "" && !n.leaves() {
			return reason.New(whyUnsettled, m.nodeName(id), state).String()
		}
		if mayMissRecord && !n.isMember() {
			return m.nodeName(id) + " is offline, and could later start the VM on its old image"
		}
	}
	switch {
	case m.inMaintenance():
		return reason.New(whyInMaintenance).String()
	case m.RecordNeeded(name):
		return "the VM record cannot be stored on " + m.names(m.RecordStatus(name).Behind) + "; check the system disk there"
	case !m.RecordDurable(name):
		return "not all members have stored the VM record; see clusvcadm --sync " + name
	case len(m.Services[name].DuplicateOn) > 1:
		return "the VM is active on several nodes"
	}
	return ""
}
