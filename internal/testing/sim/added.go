package sim

import (
	"slices"

	"fangnetz/internal/model/cluster"
)

// An added VM first starts when each node has reported it absent or is off. This file tracks for which hosts it may
// therefore wait, by what happens to the hosts and to cluster.conf.

// addition is the latest time that a VM has entered or left cluster.conf.
type addition struct {
	at      int64
	unasked cluster.NodeIDs // the hosts that need not have reported the VM since
	stored  bool            // the cluster has been whole since the last of them has reported
}

// additions is the state of those checks.
type additions struct {
	byVM      map[string]*addition
	seenFiles map[string]bool // the texts of cluster.conf that have been active
}

// The times are in milliseconds.
const (
	// reportTime is how long a member without faults may take to report an added VM.
	reportTime = 10_000
	// inquiryTime is how long the cluster may take to find that a host has gone off: a pause, and a silent BMC.
	inquiryTime = 30_000 + agentPatience
)

// noteActiveFile notes the VMs that a cluster.conf adds or removes when it first becomes active.
func (s *Sim) noteActiveFile(h *host, text string) {
	before, now := s.settings(h.activeFile).conf, s.settings(text).conf
	h.activeFile = text
	if s.additions.seenFiles[text] {
		return
	}
	s.additions.seenFiles[text] = true
	for _, vm := range allVMs {
		name := s.set.full(vm)
		if changed := (before.Service(name) == nil) != (now.Service(name) == nil); changed && isVM(name) {
			s.additions.byVM[name] = &addition{at: s.now, unasked: s.set.nodes}
		}
	}
}

// followAdditions notes the hosts that have had their time to report. It runs once a second.
func (s *Sim) followAdditions() {
	for name, a := range s.additions.byVM {
		for _, h := range s.hosts {
			if s.now-a.at > reportTime && h.hasReported(name) {
				a.unasked = a.unasked.Without(h.ID)
			}
		}
		if len(a.unasked) == 0 && !a.stored {
			a.stored = s.wholeCluster() != nil
		}
	}
}

// hasReported reports whether a host has been a member for reportTime, with that VM and without a fault.
func (h *host) hasReported(name string) bool {
	s, p := h.s, h.proc
	if p == nil || !p.core.InStep() || !p.hasQuorum() || s.settings(p.core.Text()).conf.Service(name) == nil {
		return false
	}
	return s.now-max(p.viewAt, s.nodeFaultAt[h.ID], s.openUntil) > reportTime && !p.hasStalledPeer(h)
}

// reviveAdditions follows a new quorum, which need not know the reports that its members have not stored.
func (s *Sim) reviveAdditions() {
	for _, a := range s.additions.byVM {
		if !a.stored || s.anyDiskReplaced() {
			a.at, a.unasked, a.stored = s.now, s.set.nodes, false
		}
	}
}

// awaitsAbsentHost reports whether an added VM may stay stopped in the quorum of p: a host outside it has not reported
// the VM, and is not evidently off.
func (s *Sim) awaitsAbsentHost(p *process, name string) bool {
	a := s.additions.byVM[name]
	return a != nil && slices.ContainsFunc(a.unasked, func(id cluster.NodeID) bool {
		h := s.host(id)
		member := h.proc != nil && h.proc.core.InStep() && h.proc.hasQuorum() && h.ring == p.h.ring
		return !member && p.core.Conf().NodeByID(id) != nil && !h.evidentlyOff(a.at)
	})
}

// evidentlyOff reports whether a host is off, and the cluster has had the means and the time to learn that since `added`.
func (h *host) evidentlyOff(added int64) bool {
	s := h.s
	if h.powered {
		return false
	}
	since := h.offAt
	if sawShutdown := h.shutDownAt == h.offAt && s.formedAt < h.offAt; !sawShutdown {
		since = max(since, h.powerHiddenAt)
	}
	return since < added || s.now-since > inquiryTime
}

// notePowerHidden notes if a member could not learn from a fence device that the host is off.
func (h *host) notePowerHidden() {
	cannotAsk := func(o *host) bool { return o != h && !o.reachesDevice(h, "power") }
	if h.powered || h.crashed || !slices.Contains(h.s.set.fencing, "power") || slices.ContainsFunc(h.s.hosts, cannotAsk) {
		h.powerHiddenAt = h.s.now + 1000 // until the next sample
	}
}
