package sim

import (
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// vmStarted checks I1 and I2 before a service begins to run on a host. It uses what really runs,
// not what a node believes.
func (s *Sim) vmStarted(h *host, name string, r *simhost.Run) {
	if !r.Manual {
		s.checkStorageAccess(h, name)
	}
	for _, o := range s.hosts {
		runs := o.Runs[name] != nil
		if (o != h || runs) && s.violated(i1Start, subject{host: h, other: o, service: name, run: r}, runs) {
			s.fail("I1", "machine %s begins on node %d while it runs on node %d", name, h.ID, o.ID)
		}
	}
}

// checkStorageAccess fails if the cluster starts a service on a host that fabric fencing keeps
// from its storage.
func (s *Sim) checkStorageAccess(h *host, name string) {
	about := subject{host: h, service: name}
	if slices.Contains(s.set.fencing, "fabric") && s.violated(ruleRegistered, about, !h.registered) {
		s.fail("unfence", "machine %s begins on node %d, which is not registered with its storage", name, h.ID)
	}
	if h.fabricFencedByOwnQuorum() && s.violated(ruleNotFabricFenced, about, true) {
		s.fail("unfence", "machine %s begins on node %d, which node %d has cut off from its storage", name, h.ID, h.cutBy.h.ID)
	}
}

// fabricFencedByOwnQuorum reports whether a host is in the ring of the quorum that has cut it off from
// its storage, so that the cluster knows of it.
func (h *host) fabricFencedByOwnQuorum() bool {
	by := h.cutBy
	if !h.cut || by == nil || h.proc == nil {
		return false
	}
	sameQuorum := !by.dead && by.hasQuorum() && h.s.formedAt < h.cutAt
	return sameQuorum && h.proc.ring == by.ring
}

// checkResumedWrites checks I1 when unfencing lets the services of a host write again.
func (s *Sim) checkResumedWrites(h *host) {
	for _, name := range h.Names() {
		for _, o := range s.hosts {
			if o.lied == h && o.apart {
				s.doubledByLie(name)
			}
			if o != h && s.violated(i1Unfence, subject{service: name}, o.Runs[name] != nil) {
				s.fail("I1", "machine %s on node %d writes again while it runs on node %d", name, h.ID, o.ID)
			}
		}
	}
}

// doubledByLie notes that a service may run twice because a fence device lied. The cluster must
// then raise an alarm.
func (s *Sim) doubledByLie(name string) {
	s.disturbService(tampering, name)
	s.lies[name] = s.now
	for _, id := range s.runsOn(name) {
		s.forks[location{name, id}] = true
	}
}

// endFork follows the end of a copy that a lie has left running. Two copies have two histories, of which neither
// is the newer one, so the VM may continue from either.
func (s *Sim) endFork(at location) {
	if !s.forks[at] {
		return
	}
	delete(s.forks, at)
	h, name := s.host(at.node), at.service
	s.acceptHistory(h, name)
	s.world.Written[name] = min(s.world.Written[name], s.world.Content[h.ImageOf(name)])
}

// acceptHistory lets a VM continue from the state of its copy on a host.
func (s *Sim) acceptHistory(h *host, name string) {
	s.acknowledgedTPM[name], s.witnessed[name] = min(s.acknowledgedTPM[name], h.TPM[name]), min(s.witnessed[name], h.TPM[name])
}

// noteAdoptedCopy follows the record of a manual copy that has outlived the managed one. The cluster has adopted it, so
// it is the VM from now on.
func (s *Sim) noteAdoptedCopy(m *rgmanager.Manager, ev rgmanager.RecordChanged) {
	h, svc := s.host(ev.Node), m.Services[ev.Service]
	if r := h.Runs[ev.Service]; r != nil && r.Manual && svc != nil && svc.Owner == h.ID && len(svc.DuplicateOn) < 2 {
		s.adoptHistory(h, ev.Service)
	}
}

// noteLastCopy follows the end of a manual copy that has outlived the managed one, and that the cluster has stopped. It
// was the last to write to the disk, so its state is that of the VM.
func (s *Sim) noteLastCopy(at location) {
	h := s.host(at.node)
	others := slices.DeleteFunc(s.runsOn(at.service), func(id cluster.NodeID) bool { return id == h.ID })
	stops := func(o *op) bool { a, is := o.task.Action.(rgmanager.Stop); return is && a.Service == at.service }
	stopped := h.proc != nil && slices.ContainsFunc(h.proc.tasks, stops)
	if r := h.Runs[at.service]; r != nil && r.Manual && stopped && len(others) == 0 {
		s.adoptHistory(h, at.service)
	}
}

func (s *Sim) adoptHistory(h *host, name string) {
	s.acceptHistory(h, name)
	s.unwitnessed = slices.DeleteFunc(s.unwitnessed, func(a acknowledgement) bool { return a.service == name && a.tpm > h.TPM[name] })
}

// followFork is endFork for a copy that has just migrated to a node.
func (s *Sim) followFork(to location) {
	for _, h := range s.hosts {
		if from := (location{to.service, h.ID}); from != to && s.forks[from] && h.Runs[to.service] == nil {
			delete(s.forks, from)
			s.forks[to] = true
			s.endFork(to)
		}
	}
}

// noteAdoptedWrites follows the end of a manual copy that has outlived the original. The cluster has adopted it, so
// its image has the latest write, even if the original had moved to another image.
func (s *Sim) noteAdoptedWrites(at location) {
	h, name := s.host(at.node), at.service
	behind := s.world.Content[h.ImageOf(name)] < s.world.Written[name]
	if !behind || !s.disturbed(tampering, name) || h.proc == nil || !h.proc.hasQuorum() {
		return
	}
	if svc := h.proc.core.Manager().Services[name]; svc != nil && svc.Owner == h.ID {
		h.WriteDisk(name)
	}
}
