package sim

import (
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// checkMoves checks I24 in a cluster at rest: a service that runs on a drained node, or away from its home node, has
// a pending move in the status, and something holds that move up.
func (s *Sim) checkMoves(m *rgmanager.Manager) {
	st := m.Status(1)
	s.checkIdle(st)
	for _, svc := range st.Services {
		if svc.State != cluster.Started || m.Activity(svc.Name) != "" {
			continue
		}
		home := m.Services[svc.Name].Home
		away := home != svc.Owner && m.Conf().NodeByID(home) != nil
		due := st.Member(svc.Owner).Emptied() || away
		if explained := svc.PendingMove != nil && svc.PendingMove.WaitsFor != ""; due && !explained {
			s.fail("I24", "%s stays on node %d although a move is due and waits for nothing: %+v", svc.Name, svc.Owner, svc.PendingMove)
		}
	}
}
