package rgmanager

import (
	"reflect"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// reconfigure puts a new configuration in force (rgmanager, "Configuration
// changes while running"). Services that stay are not touched; new ones are
// started when every node has said that it does not run them; those that were
// removed are stopped, except a frozen one, which is left running and is no longer
// managed.
func (m *Manager) reconfigure(text string) {
	old, removed := m.conf, m.removedServices()
	if err := m.load(text); err != nil {
		return // checked when it was proposed
	}
	m.note(0, "notice", "Reconfiguring")
	m.intentChanged() // it refers to nodes, services and autostart
	m.freeSlot()      // the limits may have changed
	for _, n := range m.conf.Nodes {
		if !m.lists(n.ID) {
			m.Nodes[n.ID] = &node{State: down, storage: m.RemovedCutOff[n.ID]} // new: it never ran a managed service
			delete(m.RemovedCutOff, n.ID)
		}
	}
	for _, n := range old.Nodes {
		if m.conf.NodeByID(n.ID) == nil && !m.node(n.ID).takesPart() {
			m.dropNode(n.ID)
		}
	}
	m.ids = nil
	listed := m.conf.ServicesByName()
	for _, s := range m.order {
		if listed[s.name] == nil {
			m.lose(s)
		}
	}
	unknown := m.nodesWhere(func(n *node) bool { return !n.down() && n.State != released })
	for _, c := range m.conf.Services {
		name := c.FullName()
		if m.Services[name] == nil {
			m.note(0, "notice", "%s was added to the config, but I am not initializing it.", name)
			m.Services[name] = newService()
			m.Services[name].suspect(union(unknown, m.Orphans[name].MayRun)...)
			delete(m.Orphans, name)
		}
	}
	m.index()
	for _, s := range removed {
		if !s.removed && s.Job == nil && s.State == cluster.Disabled {
			m.reinitialize(s) // it is listed again
		}
	}
	for _, s := range m.order {
		id := s.FrozenUntil
		if n := m.node(id); id != 0 && (m.conf.NodeByID(id) == nil || n.State == ready && !m.keptOut(id)) {
			m.thaw(s, id) // it will not be back, or waits for no unfencing any more
		}
	}
	for _, id := range m.ready() {
		m.probe(id)
	}
	for _, id := range m.answering() {
		switch was := old.NodeByID(id); {
		case !m.needsUnfencing(id):
			m.node(id).apply(onUnfenceRequired)
		case was == nil || !reflect.DeepEqual(unfenceDevices(was), unfenceDevices(m.conf.NodeByID(id))):
			m.node(id).apply(onUnfenceRequired)
			m.unfence(id)
		}
	}
	for _, id := range m.nodesWhere((*node).victim) {
		if was := old.NodeByID(id); was != nil && !reflect.DeepEqual(was.Fence, m.methods(id)) {
			m.methodsChanged(id)
		}
	}
}

// dropNode removes a node that cluster.conf does not list any more.
func (m *Manager) dropNode(id cluster.NodeID) {
	m.forgetByHand(id)
	for name := range m.Orphans { // an administrator's own: nothing could ask or fence the node
		m.ruleOutOrphan(name, id, knownDown)
	}
	if gone := m.node(id); gone.cutOff() || gone.maybeCutOff() {
		if m.RemovedCutOff == nil {
			m.RemovedCutOff = map[cluster.NodeID]storage{}
		}
		m.RemovedCutOff[id] = gone.storage
	}
	delete(m.Nodes, id)
}

// lose has a service stopped that cluster.conf does not list any more. A frozen one is left
// alone; what it has is given to no other.
func (m *Manager) lose(s *service) {
	if !s.Frozen {
		m.note(s.Owner, "notice", "%s was removed from the config", s.name)
		m.Removed = append(m.Removed, *s.conf)
		m.list(append(slices.Clone(m.conf.Services), *s.conf))
		return
	}
	m.note(s.Owner, "notice", "%s removed from the config, but I am not stopping it.", s.name)
	m.record(cluster.Entry{Service: s.name, What: "remove", From: s.Owner, To: s.Owner, Reason: "the service is frozen and was left running"})
	m.drop(s)
	m.makeOrphan(s, orphan{Frozen: true, Resources: s.conf.Resources})
}

// drop removes the record of a service that is no longer managed. It continues to run
// if it is frozen, or if an administrator has started it although it is disabled.
func (m *Manager) drop(s *service) {
	m.abandon(s, cluster.NoService)
	m.cancelTimers(s)
	delete(m.Services, s.name)
	m.makeOrphan(s, orphan{})
}

// list changes the services of the configuration in force. The one before is not changed: others
// may be reading it.
func (m *Manager) list(services []conf.Service) {
	c := *m.conf
	c.Services = services
	m.conf = &c
}

// stopRemoved stops what cluster.conf does not list any more, and forgets what is
// known to run nowhere. A failed one stays to be seen until an administrator
// has disabled it.
func (m *Manager) stopRemoved() {
	if m.paused() || len(m.Removed) == 0 || !m.Quorate {
		return
	}
	for _, s := range m.removedServices() {
		if s.Job == nil && s.State == cluster.Started && m.ready().Has(s.Owner) && !m.storageHangs(s) {
			m.begin(s, &job{Kind: remove, Origin: s.Owner, Why: reason.New(whyRemoved)})
		}
		stopped := len(s.MayRun) == 0 && s.State != cluster.Failed
		disabled := s.State == cluster.Disabled && len(m.blockers(s, s.UnmanagedOn)) == 0
		if s.Job == nil && (stopped || disabled) {
			m.drop(s)
			m.later(m.evaluate) // another may have waited for its resources
			gone := func(o conf.Service) bool { return o.FullName() == s.name }
			m.Removed = slices.DeleteFunc(m.Removed, gone)
			m.list(slices.DeleteFunc(slices.Clone(m.conf.Services), gone))
			m.index()
		}
	}
}

// removedServices returns the services that were deleted from cluster.conf and may still run.
func (m *Manager) removedServices() []*service {
	return filter(m.order, func(s *service) bool { return s.removed })
}
