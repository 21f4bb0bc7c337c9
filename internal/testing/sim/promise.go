package sim

import (
	"slices"

	epochs "fangnetz/internal/core/epoch"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// checkPromise is I26: a host that runs a managed service has an armed watchdog whenever a present or possible quorum
// would rely on one.
func (s *Sim) checkPromise() {
	for _, h := range s.hosts {
		if armed := h.watchdog != nil && !h.disarmed; armed || len(h.Runs) == 0 || s.set.twoNode {
			continue
		}
		c := s.settings(h.disk.conf).conf
		for _, o := range s.hosts { // the host may have been unable to store the removal of a VM
			if newer := s.settings(o.disk.conf).conf; newer.Version > c.Version {
				c = newer
			}
		}
		managed := slices.DeleteFunc(h.Names(), func(name string) bool { return c.Service(name) == nil })
		for _, name := range managed {
			relying := s.relyOnWatchdog(h, name)
			if s.violated(i26Armed, subject{host: h, service: name, run: h.Runs[name], quorum: relying, inMaintenance: h.disarmed}, len(relying) > 0) {
				s.fail("I26", "node %d runs %s without a watchdog, and a quorum of %v would rely on one", h.ID, name, relying)
			}
		}
	}
}

// awaitsReport reports whether a quorum with these settings would start a VM only after a host's report or power-off.
func (h *host) awaitsReport(i rgmanager.Intent, name string) bool {
	unasked, known := i.Unasked[name]
	return isVM(name) && (!known || unasked.Has(h.ID))
}

// relyOnWatchdog returns other nodes that have or can form a quorum that takes a host's watchdog to end a service.
func (s *Sim) relyOnWatchdog(h *host, name string) cluster.NodeIDs {
	relies := func(i rgmanager.Intent) bool {
		return i.Watchdogs[h.ID] != 0 && !i.Maintenance.On && !i.Maintenance.Disarmed.Has(h.ID) && !h.awaitsReport(i, name)
	}
	for _, o := range s.hosts {
		if o == h || o.gone {
			continue
		}
		if p := o.proc; p != nil && p.hasQuorum() && p.core.Manager().MustBeFenced(h.ID) && p.stalledUntil <= s.now {
			m := p.core.Manager()
			armed := m.Nodes[h.ID].Watchdog != 0 && !m.Maintenance.On && !m.Maintenance.Disarmed.Has(h.ID)
			if armed && !h.awaitsReport(m.Intent(), name) {
				return m.Online()
			}
		}
		if !relies(o.disk.intent.Intent) {
			continue
		}
		var adopters cluster.NodeIDs // a new quorum adopts the newest intent of its members
		for _, member := range s.hosts {
			if member != h && !member.gone && member.disk.intent.Revision.Compare(o.disk.intent.Revision) <= 0 {
				adopters = adopters.With(member.ID)
			}
		}
		if s.settings(o.disk.conf).conf.HasNodeMajority(adopters) || s.witnessAccepts(o) {
			return adopters
		}
	}
	return nil
}

// witnessAccepts reports whether the stamp would let a host form a quorum alone.
func (s *Sim) witnessAccepts(h *host) bool {
	if !s.set.witnessVotes() || h.witness.file.Identity != h.witness.paired {
		return false
	}
	var stamp cluster.EpochStamp
	for _, b := range h.witness.file.Blocks {
		stamp = stamp.Merge(cluster.EpochStamp{Epoch: b.Epoch, Missed: b.Missed, Serial: b.Serial})
	}
	return stamp.Needed() <= h.disk.record.Latest() && stamp.Serial <= h.disk.intent.Revision.Serial && h.disk.record.Roster.Of(h.ID) == epochs.Complete
}

// watchdogSuffices reports whether all other hosts have stored that a host's watchdog is armed. If that host is gone
// for good, its fence devices need no repair, unless they switch another host off.
func (s *Sim) watchdogSuffices(h *host) bool {
	unaware := func(o *host) bool {
		return o != h && o.disk.intent.Watchdogs[h.ID] == 0
	}
	maintained := s.wanted[string(cluster.MaintenanceOn)+" "]
	miswired := h.how("power") == "wrong"
	return slices.Contains(s.set.fencing, "watchdog") && !s.set.twoNode && !maintained && !miswired && !slices.ContainsFunc(s.hosts, unaware)
}
