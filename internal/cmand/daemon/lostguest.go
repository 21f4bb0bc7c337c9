package daemon

import (
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
)

// A guest can end between two hosts: its source has handed it over, and its target fails. Neither libvirt then reports
// a hard stop, so the source follows each migration until the cluster has found the guest or must start it again.

// departure is a run on this node whose migration has no result yet.
type departure struct {
	run      hardstop.Run
	to       string
	starting bool // the cluster was last seen starting the guest again
	shutDown bool // the guest has powered itself off here
}

// followDepartures records the guests that were lost in a migration. It runs on the loop, and the caller holds h.mu.
func (h *hardStops) followDepartures(m *rgmanager.Manager) {
	for service, run := range h.ledger.Runs {
		if to := m.MigrationTarget(service, h.self); to != 0 && run.Node == h.self && h.departures[service] == nil {
			h.departures[service] = &departure{run: *run, to: h.config.NodeName(to)}
		}
	}
	for service, d := range h.departures {
		fate := m.FateAfterMigration(service, h.self)
		if fate == rgmanager.FateOpen || fate == rgmanager.FateStarting {
			d.starting = fate == rgmanager.FateStarting
			continue
		}
		if lost := d.starting || fate == rgmanager.FateLost; lost && !d.shutDown {
			cause := hardstop.Cause{Kind: hardstop.Died, At: now(), Reason: "a fault interrupted its migration to " + d.to}
			s, _ := h.ledger.Add(hardstop.Stop{Service: service, Node: h.self, NodeName: h.config.NodeName(h.self), Noticed: now(),
				Since: d.run.Since, Seen: d.run.Seen, Cause: cause})
			h.publish(s)
		}
		delete(h.departures, service)
	}
}

// noteShutdown keeps a guest that powers itself off during its migration from counting as lost.
func (h *hardStops) noteShutdown(vm cluster.VM) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if d := h.departures["vm:"+vm.Name]; d != nil && !vm.Running && vm.Reason == "shutdown" {
		d.shutDown = true
	}
}
