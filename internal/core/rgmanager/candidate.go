package rgmanager

import (
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Candidates says of every configured node, sorted, how well it suits a
// service and why not better; nil when there is no such service.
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
			if text := m.notReady(s, id); text != "" && v.Rule != whyNotReady {
				why = reason.Combine(reason.And, why, reason.New(whyNotReady, text))
			}
			list = append(list, cluster.Candidate{Node: id, Score: v.Score.String(), Reason: why.String()})
		}
	}
	return list
}

// explain returns the reason for a verdict.
func (m *Manager) explain(s *service, v verdict) reason.Reason {
	switch v.Rule {
	case "":
		return reason.Reason{}
	case whyExclusive:
		return reason.New(v.Rule, v.Rival)
	case whyNotReady:
		return reason.New(v.Rule, m.problems(s, v.Node, anyProblem))
	case whyNoMemory:
		return reason.New(v.Rule, s.Demand.Memory, max(0, m.freeFor(s, v.Node)))
	case whyAntiAffinity:
		return reason.New(v.Rule, s.group.name, cluster.Abbreviate(s.peersOn(v.Node)))
	case whyNoFailback:
		return reason.New(v.Rule, s.domain.Name, m.nodeName(s.Owner))
	case whyRestricted, whyOutsideDomain, whyLowerPriority:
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
		case v.Rule != "":
		case m.compareMemory(s, id, chosen) > 0:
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

// maxOthers is how many nodes a reason speaks of that were not chosen.
const maxOthers = 4
