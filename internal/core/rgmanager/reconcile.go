package rgmanager

import (
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Event handlers begin no automatic move. They change the state, and Manager.reconcileMoves then begins whatever is
// due. Drains and returns follow from the state alone, so no handler has to remember to retry them. The other causes
// are events, which a handler notes in service.prompts.
//
// To add a reason to move, add a row to `pins` and a step to Manager.dueMove. To add a reason to stay, add a pin.

// prompts holds the causes for a move that have arisen during the current Step.
type prompts struct {
	listed    bool            // the service is in Manager.prompted
	shutdown  bool            // its owner is being emptied, and the policy asks for a migration
	fault     bool            // its fault_timeout has expired
	rebalance *job            // the next migration of a rebalance or of the balancer
	offers    cluster.NodeIDs // nodes that have become available for a failback
}

// prompt makes the next pass read a service, and returns its prompts.
func (m *Manager) prompt(s *service) *prompts {
	if !s.prompts.listed {
		s.prompts.listed, m.prompted = true, append(m.prompted, s)
	}
	return &s.prompts
}

// reconcileMoves begins the automatic moves that are due, in the order of the services' priorities.
func (m *Manager) reconcileMoves() {
	m.advanceEvictions()
	m.placeEach(m.takePrompted(), func(s *service) {
		p := s.prompts
		s.prompts = prompts{}
		m.reconcileMove(s, p)
	})
	if s, j := m.rebalanceMove(); j != nil {
		m.reconcileMove(s, prompts{rebalance: j})
	}
	if s, j := m.balanceMove(); j != nil {
		m.reconcileMove(s, prompts{rebalance: j})
	}
}

// reconcileMove begins the move of one service, if any is due. Manager.vacate calls it outside the pass, because the
// migrations and the stops of a shutdown share one order.
func (m *Manager) reconcileMove(s *service, p prompts) {
	if j := m.dueMove(s, p); j != nil {
		m.begin(s, j)
		p.offers = p.offers.Without(j.Target)
	}
	for _, id := range p.offers {
		s.Job.deferOffer(id)
	}
}

// takePrompted returns the services that a pass must read. The frequent events of a failover affect only the
// services that they prompt. Any other event can unblock a drain or a return.
func (m *Manager) takePrompted() []*service {
	if m.movesDue && m.Quorate {
		drained := m.nodesWhere((*node).drained)
		for _, s := range m.order {
			if s.Job == nil && (drained.Has(s.Owner) || s.Home != 0 && !drained.Has(s.Home)) {
				m.prompt(s)
			}
		}
	}
	list := slices.DeleteFunc(m.prompted, func(s *service) bool { return m.Services[s.name] != s })
	m.prompted, m.movesDue = nil, false
	slices.SortFunc(list, m.compareRank)
	return list
}

// dueMove returns the move that a service must begin now, or nil. The first cause that yields a move wins.
func (m *Manager) dueMove(s *service, p prompts) (j *job) {
	switch {
	case s.Job != nil || !m.Quorate:
		return nil
	case p.shutdown:
		return m.shutdownMove(s)
	case p.rebalance != nil:
		return p.rebalance
	case p.fault:
		j = m.faultMove(s)
	}
	mayAttempt := m.attemptObstacle(s).IsZero()
	if j == nil && mayAttempt {
		j = m.drainMove(s)
	}
	if j == nil {
		j = m.managerStop(s)
	}
	offered := m.bestOffer(s, p.offers)
	if j == nil && offered != s.Home {
		j = m.failbackMove(s, offered)
	}
	home := s.Home
	if j == nil && mayAttempt {
		j = m.returnMove(s)
	}
	if j == nil && offered == home {
		j = m.failbackMove(s, offered)
	}
	return j
}

// bestOffer returns the best of the nodes that are offered to a service, or 0.
func (m *Manager) bestOffer(s *service, offers cluster.NodeIDs) cluster.NodeID {
	switch len(offers) {
	case 0:
		return 0
	case 1:
		return offers[0]
	}
	target, _ := m.bestTarget(s, offers, m.eligible())
	return target
}

// attemptObstacle returns why a drain or a return of a service would fail whatever its target, or the zero Reason.
func (m *Manager) attemptObstacle(s *service) reason.Reason {
	switch n := m.node(s.Owner); {
	case s.Owner == 0:
	case s.StuckOn == s.Owner:
		return reason.New(whyLastAttemptFailed)
	case len(s.MayRun) > 1 && len(s.DuplicateOn) < 2:
		return reason.New(whyMayAlsoRun, m.names(s.MayRun.Without(s.Owner)))
	case n.State != ready:
		return reason.New(whyUnsettled, m.nodeName(s.Owner), n.unsettled())
	}
	return reason.Reason{}
}

// afterJob prompts a service whose job has ended, and records a failed move so that it is not repeated at once.
// `joined` lists the untried nodes that have become available during the job.
func (m *Manager) afterJob(s *service, j *job, joined cluster.NodeIDs) {
	m.movesDue = m.movesDue || j.Request != nil              // the request may have made room
	m.movesDue = m.movesDue || m.node(j.From).stopsManager() // other stops may have waited for this service
	if j.Request != nil && !j.inPlace() {
		joined = nil // an administrator has chosen the service's node
	}
	failedDrain := s.Owner != 0 && m.stays(s, j) && m.node(s.Owner).drained()
	if s.Job == nil && !j.postponed && (failedDrain || m.refusedAtHome(s, j)) {
		s.StuckOn = s.Owner
	}
	m.promptOffers(s, joined)
}

// promptOffers offers nodes to a service for a failback. A service that is not running ignores them, because its
// next start chooses among all nodes.
func (m *Manager) promptOffers(s *service, ids cluster.NodeIDs) {
	if p := m.prompt(s); s.Job == nil && s.State == cluster.Started {
		p.offers = union(p.offers, ids)
	}
}

// retryMove lets the next pass repeat a drain or a return that has failed.
func (m *Manager) retryMove(s *service) {
	s.StuckOn, m.movesDue = 0, true
}
