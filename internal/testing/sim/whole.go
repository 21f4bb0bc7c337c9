package sim

import (
	"maps"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// A disturbance is an event after which no product can keep some invariants for a while. It ends
// when the cluster is whole again. This file defines "whole" for all disturbances.
type disturbance string

const (
	twoNodeSplit     disturbance = "two-node split"      // both nodes of a two_node cluster run corosync, in separate rings
	twoNodeQuorum    disturbance = "new two-node quorum" // formed without proof that its state is current
	doubleVote       disturbance = "double vote"         // two rings hold the vote of the quorum device
	wipe             disturbance = "wipe"                // of a node's state directory
	forcedQuorum     disturbance = "forced quorum"       // by cman_tool expected
	restoredMajority disturbance = "restored majority"   // see Sim.noteRestoredMajority
	tampering        disturbance = "tampering"           // a service was started or moved with virsh, or doubled by a lie
	failedStop       disturbance = "failed stop"         // a stop or a probe of a service failed
)

// scope is what a disturbance affects. Each scope becomes whole on its own.
type scope struct {
	disturbance
	service string // empty: the state that belongs to no service
}

// period is the time of the first and the last disturbance of a scope since it was whole.
type period struct{ first, last int64 }

// calm is how long no disturbance, new view, stall or libvirt outage must have happened before the
// cluster counts as whole, in milliseconds.
const calm = 5000

// disturb notes a disturbance of the whole cluster, and so of each service.
func (s *Sim) disturb(d disturbance) {
	s.disturbService(d, "")
	for _, name := range allVMs {
		s.disturbService(d, s.set.full(name))
	}
}

func (s *Sim) disturbService(d disturbance, service string) {
	p, open := s.disturbances[scope{d, service}]
	if p.last = s.now; !open {
		p.first = s.now
	}
	s.disturbances[scope{d, service}] = p
}

// disturbed reports whether a scope has not been whole since such a disturbance.
func (s *Sim) disturbed(d disturbance, service string) bool {
	_, open := s.disturbances[scope{d, service}]
	return open
}

// endDisturbances ends the disturbances of each scope that is whole. It runs once a second.
func (s *Sim) endDisturbances() {
	s.after(1000, s.endDisturbances)
	s.followSettled()
	if len(s.disturbances) == 0 {
		return
	}
	p := s.wholeCluster()
	if p == nil {
		return
	}
	m, recent := p.core.Manager(), map[string]bool{}
	for at, period := range s.disturbances {
		recent[at.service] = recent[at.service] || s.now-period.last < calm
	}
	st := m.Status(p.h.ID)
	for _, name := range sorted(recent) {
		if !recent[name] && (name == "" || s.wholeService(m, &st, name)) {
			s.becomesWhole(p, &st, name)
		}
	}
}

// wholeCluster returns a cmand if the cluster is whole, and otherwise nil. In a whole cluster, all
// hosts that still exist are members of one quorum, and their disks have the same cluster.conf,
// epoch and settings. No node is cut off or awaits fencing.
func (s *Sim) wholeCluster() *process {
	first := s.inStep()
	if first == nil {
		return nil
	}
	m := first.core.Manager()
	for _, h := range s.hosts {
		if m.MustBeFenced(h.ID) {
			return nil
		}
		if h.gone {
			continue
		}
		p := h.proc
		if p == nil || !p.core.InStep() || !p.hasQuorum() || h.ring == nil || h.ring != first.h.ring || h.ring.torn {
			return nil
		}
		settled := s.now-max(p.viewAt, p.stalledUntil, h.MutedUntil) >= calm && !h.cut
		sameState := h.disk.conf == first.core.Text() && h.disk.record.Latest() == first.h.disk.record.Latest() &&
			h.disk.intent.Revision == first.h.disk.intent.Revision
		if !settled || !sameState {
			return nil
		}
	}
	return first
}

// wholeService reports whether a service in a whole cluster is whole too. No operation on it is
// under way, it runs exactly where the status shows it, and all disks have the same record of it.
func (s *Sim) wholeService(m *rgmanager.Manager, st *cluster.Status, name string) bool {
	on, shown := s.runsOn(name), shownService(st, name)
	switch {
	case shown == nil:
		return len(on) == 0 && s.acknowledgedTPM[name] == 0 // the nodes compare records only for listed VMs
	case m.Activity(name) != "" || shown.State == cluster.Failed || !slices.Equal(on, m.MayRunOn(name)):
		return false
	case shown.State == cluster.Started && len(on) != 1, shown.State != cluster.Started && len(on) != 0:
		return false
	}
	newest := m.VMRecords[name].Version
	lacks := func(h *host) bool {
		return !h.gone && !(s.storedOn(h, name, newest) && h.proc.records.Has(name, newest))
	}
	return newest.IsZero() || !slices.ContainsFunc(s.hosts, lacks)
}

// allRuns reports whether all disturbances have ended, every VM is whole, started and recorded, and no
// node has an outdated copy left to remove.
func (s *Sim) allRuns() bool {
	p := s.wholeCluster()
	if p == nil || len(s.disturbances) > 0 || s.unsettled() || p.core.Manager().Maintenance.Active() {
		return false
	}
	m := p.core.Manager()
	st := m.Status(p.h.ID)
	hasWork := func(h *host) bool {
		return len(h.outdatedCopies()) > 0 || len(h.DiskMoves()) > 0 || h.proc.awaitsReply() || h.disk.staged != ""
	}
	if slices.ContainsFunc(s.hosts, func(h *host) bool { return !h.gone && hasWork(h) }) {
		return false
	}
	return !slices.ContainsFunc(st.Services, func(svc cluster.Service) bool {
		recorded := m.VMRecords[svc.Name].Version.Holder == svc.Owner
		return svc.State != cluster.Started || !recorded || m.Services[svc.Name].Busy != "" || !s.wholeService(m, &st, svc.Name)
	})
}

// becomesWhole ends the disturbances of a scope. It first checks that the cluster has kept what it
// had acknowledged, and forgets what an exemption allowed it to lose.
func (s *Sim) becomesWhole(p *process, st *cluster.Status, name string) {
	if name == "" {
		s.trace(0, "the cluster is whole again")
		s.checkUpdatesKept(p.core.Text())
		s.checkMaintenanceKept(p.core.Manager())
	} else {
		s.trace(0, "%s is whole again", name)
		svc := shownService(st, name)
		s.checkSettingsKept(svc)
		s.checkRecordKept(p, name)
		if svc != nil && svc.Owner != 0 {
			s.noteAdoptedWrites(location{name, svc.Owner})
		}
	}
	maps.DeleteFunc(s.disturbances, func(at scope, _ period) bool { return at.service == name })
}

// shownService returns a service's entry in the status, or nil.
func shownService(st *cluster.Status, name string) *cluster.Service {
	if i := slices.IndexFunc(st.Services, func(svc cluster.Service) bool { return svc.Name == name }); i >= 0 {
		return &st.Services[i]
	}
	return nil
}
