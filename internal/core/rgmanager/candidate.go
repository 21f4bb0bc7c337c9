package rgmanager

import (
	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Candidates returns the placement score of every configured node for a service, sorted by node ID, with
// the reason why the score is not higher. It returns nil if the service does not exist.
func (m *Manager) Candidates(name string) []cluster.Candidate {
	s := m.Services[name]
	if s == nil {
		return nil
	}
	rate := m.rater(s, m.eligible())
	var list []cluster.Candidate
	for _, id := range m.nodeIDs() {
		if m.conf.NodeByID(id) != nil {
			v := rate(id)
			why := m.explain(s, v)
			if text := m.notReady(s, id); text != "" && v.Rule != placement.NotReady {
				why = reason.Combine(reason.And, why, reason.New(placement.NotReady, text))
			}
			list = append(list, cluster.Candidate{Node: id, Score: v.Score.String(), Reason: why.String()})
		}
	}
	return list
}

// candidatesFor is Candidates for a request. A node to which the request may not move a running VM gets the
// score Illegal.
func (m *Manager) candidatesFor(r Request) []cluster.Candidate {
	list, s := m.Candidates(r.Service), m.Services[r.Service]
	if moves := r.Verb == cluster.Migrate || r.Verb == cluster.Relocate; !moves || s == nil || s.State != cluster.Started {
		return list
	}
	for i, c := range list {
		if c.Node != s.Owner && m.hasProblem(s, c.Node, m.forbidden(s, s.Owner, c.Node, r.Verb == cluster.Migrate)) {
			list[i].Score = placement.Illegal.String()
		}
	}
	return list
}

// explain describes the placement rule that rejected the node in v or lowered its score. The result is zero
// if no rule did.
func (m *Manager) explain(s *service, v placement.Verdict) reason.Reason {
	switch v.Rule {
	case "":
		return reason.Reason{}
	case placement.Exclusive:
		return reason.New(v.Rule, v.Rival)
	case placement.NotReady:
		return reason.New(v.Rule, m.problems(s, v.Node, anyProblem))
	case placement.NoMemory:
		return reason.New(v.Rule, s.Demand.Memory, max(0, m.freeFor(s, v.Node)))
	case placement.AntiAffinity:
		return reason.New(v.Rule, s.group.name, m.namePeers(s, v.Node))
	case placement.NoFailback:
		return reason.New(v.Rule, s.domain.Name, m.nodeName(s.Owner))
	case placement.Restricted, placement.OutsideDomain, placement.LowerPriority:
		return reason.New(v.Rule, s.domain.Name)
	}
	return reason.New(v.Rule)
}

// why explains why a service goes to the chosen node and not to another.
func (m *Manager) why(s *service, chosen cluster.NodeID, online cluster.NodeIDs) reason.Reason {
	var others reason.Reason
	count, rate := 0, m.rater(s, online)
	for _, id := range m.nodeIDs() {
		if count == maxOthers || id == chosen || m.conf.NodeByID(id) == nil {
			continue
		}
		v := rate(id)
		switch {
		case v.Allowed() && m.changesCPU(s, id) && !m.changesCPU(s, chosen):
			v.Rule = whyOtherCPU
		case v.Rule != "":
		case m.loadWith(s, id) > m.loadWith(s, chosen):
			v.Rule = whyFuller
		case !m.constrained(s) && !m.hasSlot(startSlot, id):
			v.Rule = whyStartLimit
		case m.serviceCount(id) > m.serviceCount(chosen):
			v.Rule = whyMoreServices
		default:
			continue
		}
		others = reason.Combine(whyComma, others, reason.New(whyDetail, m.nodeName(id), m.explain(s, v)))
		count++
	}
	return reason.Combine(whyAside, reason.New(whyRated, m.nodeName(chosen), rate(chosen).Score), others)
}

// maxOthers is the maximum number of rejected nodes that an explanation lists.
const maxOthers = 4
