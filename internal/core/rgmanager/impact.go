package rgmanager

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Impacts forecasts what an update to a cluster.conf does to each service of the old and the new file.
// The error says why the cluster would refuse the update.
func (m *Manager) Impacts(text string) ([]cluster.Impact, error) {
	before, err := m.settled()
	if err != nil {
		return nil, err
	}
	m = before.m
	t, err := m.forecast()
	if err != nil {
		return nil, err
	}
	strays := m.strays()
	t.strays = maps.Clone(strays)
	if err := t.update(text); err != nil {
		return nil, err
	}
	added := filter(t.m.order, func(s *service) bool { return m.Services[s.name] == nil })
	impacts := []cluster.Impact{}
	for _, s := range slices.Concat(m.order, added) {
		impacts = append(impacts, m.impact(t, s.name, strays[s.name]))
	}
	m.noteLaterMoves(t, impacts)
	return impacts, m.noteLaterStops(t, impacts)
}

// noteLaterStops marks the services that the update stops only when the pending fencings have succeeded, as those that
// now depend on a service of a lost node.
func (m *Manager) noteLaterStops(updated *dryRun, impacts []cluster.Impact) error {
	victims := m.nodesWhere((*node).victim)
	if len(victims) == 0 {
		return nil
	}
	unchanged, err := m.forecast()
	if err != nil {
		return err
	}
	updated.stopped = nil
	unchanged.lose(slices.Clone(victims), nil)
	updated.lose(filter(victims, updated.m.lists), nil)
	for i, impact := range impacts {
		impacts[i].StopsLater = slices.Contains(updated.stopped, impact.Service) && !slices.Contains(unchanged.stopped, impact.Service)
	}
	return nil
}

// update simulates an update, and the work that follows it.
func (t *dryRun) update(text string) error {
	t.request.ID = "update"
	t.step(Proposed{ID: t.request.ID, From: t.m.lowestMember(), At: t.m.Now, Text: text})
	t.run()
	if reply := cmp.Or(t.reply, &Reply{Result: cluster.TryAgain}); reply.Result != cluster.Success {
		return errors.New(cmp.Or(reply.Problem, reply.Result.String()))
	}
	t.reply = nil
	for _, id := range t.m.unaskedNodes() {
		// No network shows a host that is still off.
		t.step(Inquired{Op: t.m.nextOp(), About: id})
	}
	for name, stray := range t.strays {
		t.m.measured(stray.node, Measurement{Sizes: map[string]cluster.Size{name: stray.Size}})
	}
	t.run()
	t.retryUnplaced()
	return nil
}

// stray is a service that a member has, but that the cluster does not manage.
type stray struct {
	cluster.Guest
	node cluster.NodeID
}

// strays returns the unmanaged guests and the orphans of the members, by service name.
func (m *Manager) strays() map[string]stray {
	all := map[string]stray{}
	for _, id := range m.nodesWhere((*node).isMember) {
		for name, o := range m.Orphans {
			if o.MayRun.Has(id) {
				all[name] = stray{cluster.Guest{Running: true}, id}
			}
		}
		for _, g := range m.node(id).Size.Unmanaged {
			if name := "vm:" + g.Name; m.Services[name] == nil && (g.Running || !all[name].Running) {
				all[name] = stray{g, id}
			}
		}
	}
	return all
}

// runs reports whether a simulated node finds a service running.
func (t *dryRun) runs(name string, id cluster.NodeID) bool {
	s, stray := t.m.Services[name], t.strays[name]
	managed := s != nil && s.Owner == id && s.State == cluster.Started
	return managed || stray.Running && stray.node == id
}

// impact compares a service with its state after a simulated update.
func (m *Manager) impact(t *dryRun, name string, unmanaged stray) cluster.Impact {
	i := cluster.Impact{Service: name, Stops: slices.Contains(t.stopped, name)}
	was, s := m.Services[name], t.m.Services[name]
	switch {
	case was == nil && unmanaged.Running:
		i.From = m.nodeName(unmanaged.node)
	case was == nil:
	case was.State == cluster.Started:
		i.From, i.Frozen = m.nodeName(was.Owner), was.Frozen
	case len(was.MayRun) > 0:
		i.Suspected = m.names(was.MayRun)
	}
	i.Released = was != nil && m.keepsRunning(was) && (s == nil || s.removed)
	switch {
	case i.From == "" && s != nil && t.m.holderMissing(name):
		i.Problem = t.m.whyUnwatched(name)
	case s != nil && s.State == cluster.Started:
		i.To = t.m.nodeName(s.Owner)
		if why := t.m.misplaced(s); was == nil || why != m.misplaced(was) {
			i.Problem = why
		}
	case i.From != "" && !i.Stops:
		i.To = i.From
	case s != nil && t.m.shouldRun(s):
		i.Problem = t.m.objection(Request{Verb: cluster.Enable, ByDomain: true}, s, cluster.Failure)
	}
	return i
}

// misplaced returns the rule of cluster.conf that a service breaks by running on its owner, or "".
func (m *Manager) misplaced(s *service) string {
	if s.Owner == 0 {
		return ""
	}
	facts := m.nodeFacts(s, s.Owner, (*service).takes)
	facts.Unavailable = "" // a drain must not hide the rule
	v := placement.Fit(m.toPlace(s), facts, cluster.NodeIDs{s.Owner})
	if !slices.Contains([]reason.Code{placement.Restricted, placement.Exclusive, placement.AntiAffinity}, v.Rule) {
		return ""
	}
	return m.explain(s, v).String()
}
