package sim

import (
	"context"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Reaches implements daemon.Network.
func (h *host) Reaches(_ context.Context, id cluster.NodeID) (inRing, received bool, err error) {
	o := h.s.host(id)
	return o.ring != nil && o.ring == h.ring, h.reaches(o), nil
}

// ReachedRecently implements daemon.Network.
func (h *host) ReachedRecently(ctx context.Context, id cluster.NodeID) (inRing, received bool, err error) {
	return h.Reaches(ctx, id)
}

// audibleVictim is a power fence operation whose victim was reachable, but outside the
// membership of the fencing node, when it began.
type audibleVictim struct {
	op         rgmanager.Op
	topologies int // Sim.topologies at that time
}

// noteAudibleVictim remembers such an operation for checkFenceVerified.
func (s *Sim) noteAudibleVictim(p *process, a rgmanager.Fence) {
	victim := s.host(a.Victim)
	p.victimBoots = victim.Boots
	if !a.Fabric && !s.reform && p.h.reaches(victim) && victim.ring != p.h.ring {
		p.audible = audibleVictim{a.Op, s.topologies}
	}
}

// checkFenceVerified fails if a node reports success although the victim kept sending
// throughout the operation (I8).
func (s *Sim) checkFenceVerified(p *process, ev rgmanager.Event) {
	if f, ok := ev.(rgmanager.Fenced); ok && f.Error == "" && p.audible == (audibleVictim{f.Op, s.topologies}) {
		s.fail("I8", "node %d reports node %d as fenced, although it still answers on the cluster network", p.h.ID, f.Victim)
	}
	if f, ok := ev.(rgmanager.Fenced); ok && f.Error == "" && s.set.hasWitness() && len(f.Attempts) > 0 && f.Attempts[0].Device == "power" {
		victim := s.host(f.Victim)
		booted := victim.proc != nil && victim.proc.core.Manager() != nil && !victim.proc.core.Manager().Formed() && len(victim.Runs) == 0 // so it has really been off
		booted = booted || victim.Boots != p.victimBoots && len(victim.Runs) == 0
		if victim.lied == p.h && !booted && !victim.lieHidden && victim.visiblyWrites(p.h) {
			s.fail("I8", "node %d reports node %d as powered off, although it still writes to the witness", p.h.ID, f.Victim)
		}
	}
}
