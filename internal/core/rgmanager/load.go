package rgmanager

import (
	"fmt"

	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// While <rm balance> is set, each node reports its CPU use once a minute. This file keeps and shows those figures,
// and balance.go decides from them.

// LoadSampled reports the CPU use of a node and its VMs.
type LoadSampled struct {
	Node cluster.NodeID
	balance.Sample
}

func (LoadSampled) kind() string { return "load" }

func (e LoadSampled) String() string {
	return fmt.Sprintf("load on %d: %g of %g CPUs", e.Node, e.Used.CPUs(), e.Capacity.CPUs())
}

// nodeLoad is a node's part of the balancer's state.
type nodeLoad struct {
	balance.Host
	// Since and At are the times of the first and the latest sample of an uninterrupted series.
	Since, At Time
	// Emptied is set from the node's failure until memory has been evened out.
	Emptied bool `json:",omitempty"`
	// DoubtfulUntil is set when a migration of the balancer to the node has failed.
	DoubtfulUntil Time `json:",omitempty"`
}

// vmLoad is a VM's part of the balancer's state. It follows the VM to other nodes.
type vmLoad struct {
	balance.Figure
	RestsUntil Time `json:",omitempty"`
}

// WantsLoad reports whether the nodes must report their load.
func (m *Manager) WantsLoad() bool { return m.conf.Balance.Mode != "" }

// followBalanceMode creates the balancer's state, or deletes all of it.
func (m *Manager) followBalanceMode() {
	switch wanted := m.WantsLoad(); {
	case wanted && m.Balancer == nil:
		m.Balancer = &balancer{}
	case !wanted && m.Balancer != nil:
		m.Balancer = nil
		for _, n := range m.Nodes {
			n.Load = nodeLoad{}
		}
		for _, s := range m.Services {
			s.Load = vmLoad{}
		}
	}
}

func (m *Manager) loadSampled(ev LoadSampled) {
	n := m.node(ev.Node)
	if m.Balancer == nil || !n.isMember() || !ev.Valid() {
		return
	}
	if !m.hasLoad(n) {
		n.Load.Since, n.Load.Above = m.Now, 0
	}
	var byVMs balance.Use
	for _, s := range m.order {
		if !s.startedOn(ev.Node) || s.conf.VM == nil {
			continue
		}
		if use, known := ev.Of(s.name); known {
			s.Load.Add(use)
		}
		byVMs += s.Load.Last
	}
	n.Load.Add(ev.Sample, byVMs, m.conf.Balance.Threshold())
	n.Load.At, m.balanceDue = m.Now, true
}

// hasLoad reports whether a node has recent figures. A node without them is neither idle nor busy.
func (m *Manager) hasLoad(n *node) bool {
	return n.isMember() && n.Load.Capacity > 0 && m.Now-n.Load.At <= balance.MaxAge.Milliseconds()
}

// noteEmptied records that a node loses its VMs, because it must be fenced.
func (m *Manager) noteEmptied(n *node) {
	if m.Balancer != nil && n.victim() {
		n.Load = nodeLoad{Emptied: true}
	}
}

// noteMove lets a VM rest after a move or an attempt, whoever began it. The earlier samples of its node no longer
// show that the node is busy. `owner` is the VM's node after the job.
func (m *Manager) noteMove(s *service, j *job, owner cluster.NodeID) {
	if m.Balancer == nil || j.postponed || j.From == 0 {
		return
	}
	byOtherTool := j.Kind == locateOnly && owner != 0 && owner != j.From
	moved := j.Kind == migrate || j.Kind == relocate || byOtherTool
	until := m.Now + balance.Rest.Milliseconds()
	if moved {
		s.Load.RestsUntil = until
	}
	if moved || owner != j.From {
		m.node(j.From).Load.Above = 0
	}
	switch target := &m.node(j.Target).Load; {
	case !j.balances() || !m.node(j.Target).isMember():
	case owner == j.Target:
		target.DoubtfulUntil, m.balanceDue = 0, true
	default: // two failures in a row end the attempts to refill a node
		failedBefore := m.Now < target.DoubtfulUntil
		target.DoubtfulUntil, target.Emptied = until, target.Emptied && !failedBefore
	}
}

// balanceStatus returns nil while balancing is off.
func (m *Manager) balanceStatus() *cluster.Balance {
	if m.Balancer == nil || !m.Quorate {
		return nil
	}
	st := &cluster.Balance{Mode: m.conf.Balance.Mode, Threshold: m.conf.Balance.Threshold(), Nodes: []cluster.NodeLoad{}, VMs: map[string]float64{}}
	measured, anyBusy := m.nodesWhere(m.hasLoad), false
	for _, id := range measured {
		l := m.node(id).Load
		st.Nodes = append(st.Nodes, cluster.NodeLoad{Node: m.nodeName(id), Percent: l.Load().Percents(), Busy: l.Busy()})
		anyBusy = anyBusy || l.Busy()
	}
	for _, s := range m.order {
		if s.State == cluster.Started && s.Load.Samples > 0 && measured.Has(s.Owner) {
			st.VMs[s.name] = s.Load.Last.CPUs()
		}
	}
	switch pause, a := m.balancePause(), m.Balancer.Advice; {
	case pause.IsZero() && m.adviceHolds(a):
		st.Advice = &cluster.AdvisedMove{Service: a.Service, From: m.nodeName(a.From), To: m.nodeName(a.To), Reason: a.Why.String()}
	case !anyBusy || m.anyJob(func(s *service) bool { return s.Job.balances() }):
	case !pause.IsZero():
		st.Obstacle = reason.New(whyBalancePaused, pause).String()
	default:
		st.Obstacle = m.Balancer.Obstacle.String()
	}
	return st
}
