package rgmanager

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// The balancer migrates one VM at a time: off a busy node, as package balance chooses, or else to a node that has
// returned empty, as a rebalance would. It decides after each sample, and after each of its migrations.

var (
	whyRelief = reason.Define("relief", "the CPUs of {0} stay busy, and the VM uses at least {1} CPUs; "+
		"the load of {0} should fall from {2}% to {3}%, and that of {4} rise from {5}% to at most {6}%")
	whyMakesRoom     = reason.Define("makes-room", "the CPUs of {0} stay busy at {1}%, and {2} needs free memory to take {3} without a risk")
	whyRefill        = reason.Define("refill", "{0} has returned after a failure; {1}% of its memory is allocated, and {2}% on {3}")
	whyBalancePaused = reason.Define("balance-paused", "balancing is paused, because {0}")
	whyNodeChanging  = reason.Define("node-changing", "{0} is joining, leaving, being drained or awaiting fencing")
	whyOtherWork     = reason.Define("other-work", "another operation is in progress")
	whyRebootOpen    = reason.Define("reboot-open", "a rolling reboot is in progress")
	whyNoRelief      = reason.Define("no-relief", "given the load of the last hour, no migration would help enough without making another node as busy")
	whyNoLoadTarget  = reason.Define("no-load-target", "no other node accepts VMs and has reported its load")
	whyNotBalanced   = reason.Define("not-balanced", "moving {0} to {1} would help, but {2}")
	whyAddsRisk      = reason.Define("adds-risk", "{0} would then not survive the failure of {1}")
	whyOptedOut      = reason.Define("opted-out", "its attribute balance forbids that")
	whyRests         = reason.Define("rests", "it has moved, or failed to move, within the last hour")
	whyNotLive       = reason.Define("not-live", "it cannot migrate without a pause or a restart")
	whyNotSettled    = reason.Define("not-settled", "it is booting, impaired, not yet measured, or waiting to return to another node")
	whyNotPreferred  = reason.Define("not-preferred", "its failover domain or anti-affinity group prefers its node")
	whyTargetUnfit   = reason.Define("target-unfit", "that node lacks memory, has another CPU model, is within its failback_delay or cannot run the VM")
)

// checkPause is the time in milliseconds that one protection report costs the balancer, per service and node. A
// report takes about a 400th of that, which limits the balancer's share of a CPU in a large cluster.
const checkPause = 4

// balancer is the part of the balancer's state that belongs to no node or VM.
type balancer struct {
	// Advice is the latest choice in the mode advise. Obstacle is why the latest decision relieved no node.
	Advice   advice        `json:",omitzero"`
	Obstacle reason.Reason `json:",omitzero"`
	// PausedUntil is advanced by checkPause. Unused time is saved for at most balance.MaxAge.
	PausedUntil Time `json:",omitempty"`
}

type advice struct {
	Service  string
	From, To cluster.NodeID
	Why      reason.Reason
}

// balances reports whether the balancer has begun the job.
func (j *job) balances() bool {
	first := j.Why.Parts()[0].Code
	return first == whyRelief || first == whyMakesRoom || first == whyRefill
}

// balanceMove returns the migration that the balancer begins now, if any.
func (m *Manager) balanceMove() (*service, *job) {
	b, due := m.Balancer, m.balanceDue
	mayDecide := b != nil && m.Quorate && !m.planHeld && m.Now >= b.PausedUntil
	if m.balanceDue = false; !due || !mayDecide {
		return nil, nil
	}
	earlier := b.Advice
	b.Advice, b.Obstacle = advice{}, reason.Reason{}
	if !m.anyNode(func(n *node) bool { return n.Load.Busy() || n.Load.Emptied }) || !m.balancePause().IsZero() {
		return nil, nil
	}
	m.reports = 0
	nodes := m.measuredNodes()
	next := m.relief(nodes)
	if next.Service == "" {
		next = m.refill(nodes)
	}
	b.PausedUntil = max(b.PausedUntil, m.Now-balance.MaxAge.Milliseconds()) + Time(m.reports*len(m.order)*len(m.Nodes)*checkPause)
	switch {
	case next.Service == "":
	case m.conf.Balance.Mode == conf.BalanceAuto:
		m.note(next.From, "notice", "Balancing moves %s, because %s", next.Service, next.Why)
		return m.Services[next.Service], &job{Kind: migrate, Origin: next.From, Target: next.To, Why: next.Why}
	default:
		if b.Advice = next; next.Service != earlier.Service || next.To != earlier.To {
			m.note(next.From, "info", "advice: migrate %s to %s: %s", next.Service, m.nodeName(next.To), next.Why)
		}
	}
	return nil, nil
}

// balancePause returns why the balancer must wait, or the zero Reason. Its moves are optional, so all other work goes first.
func (m *Manager) balancePause() reason.Reason {
	changing := m.nodesWhere(func(n *node) bool { return n.State != ready && !n.down() || n.Drain != nil || n.PendingEviction != nil })
	switch {
	case m.inMaintenance() || m.Switch != nil:
		return reason.New(whyInMaintenance)
	case m.Locked:
		return reason.New(whyLocked)
	case m.Rolling.active() != nil:
		return reason.New(whyRebootOpen)
	case len(changing) > 0:
		return reason.New(whyNodeChanging, m.nodeName(changing[0]))
	case m.Rebalance != nil || m.Update != nil || m.anyJob(func(*service) bool { return true }):
		return reason.New(whyOtherWork)
	}
	return reason.Reason{}
}

// measuredNodes returns the nodes that accept services and have recent figures, with their VMs.
func (m *Manager) measuredNodes() (nodes []*balance.Node) {
	byID := map[cluster.NodeID]*balance.Node{}
	for _, id := range m.nodesAmong(m.eligible(), m.hasLoad) {
		l := m.node(id).Load
		byID[id] = &balance.Node{ID: id, Host: l.Host, Doubtful: m.Now < l.DoubtfulUntil}
		nodes = append(nodes, byID[id])
	}
	for _, s := range m.order {
		if n := byID[s.Owner]; n != nil && s.State == cluster.Started {
			n.Place(balance.VM{Name: s.name, Figure: s.Load.Figure})
		}
	}
	return nodes
}

// relief returns the best migration off a busy node. If there is none, it records the reason.
func (m *Manager) relief(nodes []*balance.Node) advice {
	online := m.eligible()
	var move balance.Move
	next, skipped := m.safeImprovement(func(risky riskyMoves) improvement {
		move = balance.Best(nodes, func(vm string, to cluster.NodeID) bool {
			s := m.Services[vm]
			return !risky.covers(s, to) && m.balanceObstacle(s, to, online).IsZero()
		})
		return improvement{service: m.Services[move.VM], target: move.To}
	})
	if next.service == nil {
		m.Balancer.Obstacle = m.whyNoRelief(nodes, skipped)
		return m.makeRoom(nodes, skipped)
	}
	cpus := fmt.Sprintf("%d.%02d", move.Use/balance.CPU, move.Use%balance.CPU*100/balance.CPU)
	return advice{move.VM, move.From, move.To, reason.New(whyRelief, m.nodeName(move.From), cpus, move.SourceBefore.Percents(), move.SourceAfter.Percents(),
		m.nodeName(move.To), move.TargetBefore.Percents(), move.TargetAfter.Percents())}
}

// makeRoom returns a migration off the target of the best skipped move, if that or one more would remove the
// move's risk. Nothing is stored, because the next decision finds the next step.
func (m *Manager) makeRoom(nodes []*balance.Node, skipped []skippedMove) advice {
	if len(skipped) == 0 || m.reports+2*balance.MaxClearing >= m.affordableChecks() {
		return advice{}
	}
	wish, online := skipped[0].improvement, m.eligible()
	clearing := balance.Clearing(nodes, wish.target, func(vm string, to cluster.NodeID) bool { return m.balanceObstacle(m.Services[vm], to, online).IsZero() })
	before := m.risksAfter()
	safe := func(moves ...improvement) bool { return len(newRisks(before, m.risksAfter(moves...))) == 0 }
	var plan []improvement
	for _, move := range clearing {
		if plan = append(plan, improvement{service: m.Services[move.VM], target: move.To}); !safe(plan...) {
			break
		}
		if first, busy := clearing[0], wish.service.Owner; safe(append(plan, wish)...) {
			why := reason.New(whyMakesRoom, m.nodeName(busy), m.node(busy).Load.Load().Percents(), m.nodeName(wish.target), wish.service.name)
			return advice{first.VM, first.From, first.To, why}
		}
	}
	return advice{}
}

func (m *Manager) whyNoRelief(nodes []*balance.Node, skipped []skippedMove) reason.Reason {
	if len(skipped) > 0 {
		first := skipped[0]
		return reason.New(whyNotBalanced, first.service.name, m.nodeName(first.target), reason.New(whyAddsRisk, cluster.Abbreviate(first.risk.Services), first.risk.Node))
	}
	if len(nodes) < 2 {
		return reason.New(whyNoLoadTarget)
	}
	wish := balance.Best(nodes, func(string, cluster.NodeID) bool { return true })
	if wish.VM == "" {
		return reason.New(whyNoRelief)
	}
	return reason.New(whyNotBalanced, wish.VM, m.nodeName(wish.To), m.balanceObstacle(m.Services[wish.VM], wish.To, m.eligible()))
}

// refill returns the next migration to a node that has returned after a failure. When none is left, that node gets no more.
func (m *Manager) refill(nodes []*balance.Node) advice {
	online := m.eligible()
	i := slices.IndexFunc(nodes, func(n *balance.Node) bool {
		l := m.node(n.ID).Load
		worked := m.Now - l.Since + balance.Interval.Milliseconds()
		return l.Emptied && worked >= balance.ReturnDelay.Milliseconds() && !m.onProbation(n.ID)
	})
	if i < 0 || len(nodes) < len(online) {
		return advice{}
	}
	to := nodes[i]
	suits := func(s *service, id cluster.NodeID) bool {
		return id == to.ID && !s.domain.NoFailback && to.StaysCalm(s.Load.Figure, m.conf.Balance.Threshold()) && m.balanceObstacle(s, id, online).IsZero()
	}
	next, _ := m.safeImprovement(func(risky riskyMoves) improvement { return m.bestImprovement(risky, suits) })
	s := next.service
	if s == nil {
		m.node(to.ID).Load.Emptied = false
		return advice{}
	}
	percent := func(id cluster.NodeID) int64 { return load(m.capacity(id), 0) * 100 / fullLoad }
	return advice{s.name, s.Owner, to.ID, reason.New(whyRefill, m.nodeName(to.ID), percent(to.ID), percent(s.Owner), m.nodeName(s.Owner))}
}

// balanceObstacle returns why the balancer may not migrate a VM to a node, or the zero Reason.
func (m *Manager) balanceObstacle(s *service, to cluster.NodeID, online cluster.NodeIDs) reason.Reason {
	if p := m.pinned(s, forBalance); p != unpinned {
		return m.whyNotBalanced(s, p)
	}
	apart := m.comparePeers(s, s.Owner, to)
	if worse := apart < 0 || apart == 0 && s.domainScore(to, online) < s.domainScore(s.Owner, online); worse {
		return reason.New(whyNotPreferred)
	}
	healthy := m.mayMove(s, s.Owner, to) && m.fitness(s, to) <= m.fitness(s, s.Owner) && !m.onProbation(to)
	if !healthy || m.capacity(to) == nil || !m.acceptsOptionalMove(s, to, online) {
		return reason.New(whyTargetUnfit)
	}
	return reason.Reason{}
}

func (m *Manager) whyNotBalanced(s *service, p pin) reason.Reason {
	switch p {
	case pinOptedOut:
		return reason.New(whyOptedOut)
	case pinRests:
		return reason.New(whyRests)
	case pinCannotMigrate, pinMigrationPauses:
		return reason.New(whyNotLive)
	case pinFrozen, pinStorageHangs, pinGuestBusy:
		return m.whyStays(s, p)
	}
	return reason.New(whyNotSettled)
}

// adviceHolds reports whether the events since a decision have left its advice possible.
func (m *Manager) adviceHolds(a advice) bool {
	s, from := m.Services[a.Service], m.node(a.From)
	if s == nil || s.Owner != a.From || m.conf.Balance.Mode != conf.BalanceAdvise {
		return false
	}
	needed := from.Load.Busy() || a.Why.Code != whyRelief
	return needed && m.hasLoad(from) && m.hasLoad(m.node(a.To)) && m.balanceObstacle(s, a.To, m.eligible()).IsZero()
}
