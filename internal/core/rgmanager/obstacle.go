package rgmanager

import (
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// One check answers whether a node may go now. Manager.obstacles reads the state that a drain leaves. A drain
// warns with the result, and a rolling reboot obeys it. Manager.SimulateDrain applies it to a simulated drain.

var (
	whyCostsQuorum   = reason.Define("costs-quorum", "without {0} the cluster would have no quorum")
	whyOfflineNodes  = reason.Define("offline-nodes", "offline: {0}")
	whyUnsettled     = reason.Define("unsettled", "{0} is {1}")
	whyUpdating      = reason.Define("updating", "a configuration update is in progress")
	whyInMaintenance = reason.Define("in-maintenance", "maintenance mode is on")
	whyLastRecord    = reason.Define("last-record", "{0}: only {1} has the current VM record")
	whyLastReplica   = reason.Define("last-replica", "{0}: {1} may have the last current copy of its disks; on {2}, {3}")
	whyUnmanaged     = reason.Define("unmanaged-guest", "{0}: this unmanaged guest keeps running on {1}, and a reboot would stop it")
	whyOvercommits   = reason.Define("overcommits", "{0}: it does not fit into the memory of {1}")
	whyStopsGuest    = reason.Define("stops-guest", "it cannot migrate, and a move stops {0}")
	whyMoreObstacles = reason.Define("more-obstacles", "and {0} more")
)

// obstacle is one reason why a node may not go now.
type obstacle struct {
	why reason.Reason
	// passing is set if the obstacle normally ends by itself.
	passing bool
	// guest is set if permission to stop VMs removes the obstacle.
	guest bool
}

type obstacles []obstacle

// lasting returns the obstacles that need an administrator.
func (list obstacles) lasting() obstacles {
	return filter(list, func(o obstacle) bool { return !o.passing })
}

// despite drops the obstacles that the options of a reboot accept.
func (list obstacles) despite(o cluster.RebootOptions) obstacles {
	return filter(list, func(ob obstacle) bool { return !ob.guest || !o.StopVMs })
}

// joined returns the first few obstacles as one reason, which is zero if there are none.
func (list obstacles) joined() (why reason.Reason) {
	for _, o := range list[:min(len(list), maxOthers)] {
		why = reason.Combine(reason.And, why, o.why)
	}
	if more := len(list) - maxOthers; more > 0 {
		why = reason.Combine(reason.And, why, reason.New(whyMoreObstacles, more))
	}
	if slices.ContainsFunc(list, func(o obstacle) bool { return o.guest }) {
		why = reason.New(whyAside, why, reason.New(whyStopVMsAllows))
	}
	return why
}

var whyStopVMsAllows = reason.Define("stop-vms-allows", "--stop-vms allows stopping VMs")

// obstacles returns why a drained member may not go now.
func (m *Manager) obstacles(id cluster.NodeID) obstacles {
	return slices.Concat(m.clusterObstacles(id), m.leftovers(id), m.dataObstacles(id), m.unmanagedGuests(id))
}

// clusterObstacles checks that quorum remains, and that no other node is coming or going.
func (m *Manager) clusterObstacles(id cluster.NodeID) (list obstacles) {
	staying := m.nodesWhere(func(n *node) bool { return n.stays() && !n.DeviceUnreported }).Without(id)
	// Manager.quorateAlone accepts a quorum that rests on votes which it cannot count.
	counted := m.tally(m.conf, m.online()).Enough()
	if !counted || !m.quorateAlone(staying) {
		passing := counted && m.quorateAlone(m.nodesWhere((*node).mayStay).Without(id))
		list = append(list, obstacle{why: m.quorumCost(id), passing: passing})
	}
	for _, other := range m.nodeIDs() {
		if state := m.node(other).unsettled(); state != "" {
			list = append(list, obstacle{why: reason.New(whyUnsettled, m.nodeName(other), state), passing: true})
		}
	}
	if m.Update != nil {
		list = append(list, obstacle{why: reason.New(whyUpdating), passing: true})
	}
	if m.inMaintenance() {
		list = append(list, obstacle{why: reason.New(whyInMaintenance)})
	}
	return list
}

// quorumCost explains that the cluster needs a node's vote, and names the nodes whose votes are missing.
func (m *Manager) quorumCost(id cluster.NodeID) reason.Reason {
	why := reason.New(whyCostsQuorum, m.nodeName(id))
	offline := m.nodesWhere(func(n *node) bool { return n.down() || n.victim() }).Without(id)
	if len(offline) == 0 {
		return why
	}
	return reason.New(whyAside, why, reason.New(whyOfflineNodes, m.names(offline)))
}

// unsettled names the change that a node is going through, or returns "".
func (n *node) unsettled() string {
	switch {
	case n.victim() || n.PendingEviction != nil:
		return "being fenced"
	case n.Restarting || n.State == lost:
		return "restarting cmand"
	case n.withdraws():
		return "leaving"
	case n.State == joining:
		return "joining"
	}
	return ""
}

// leftovers lists the services that a drain has left on a node. It omits a service without VMs that no other
// node may ever run, because a reboot has no alternative to stopping it.
func (m *Manager) leftovers(id cluster.NodeID) (list obstacles) {
	for _, s := range m.order {
		if !s.MayRun.Has(id) {
			continue
		}
		stoppable, guest := m.stoppableOn(s, id), m.stoppedGuest(s) != ""
		if stoppable && !guest && m.confinedTo(s, id) {
			continue
		}
		why := reason.New(whyDetail, s.name, m.whyLeftOn(s, id))
		list = append(list, obstacle{why: why, passing: s.Job != nil, guest: stoppable && guest})
	}
	return list
}

// stoppableOn reports whether a service runs idly on a node, and can be stopped there in order.
func (m *Manager) stoppableOn(s *service, id cluster.NodeID) bool {
	return s.Owner == id && m.pinned(s, forRebootStop) == unpinned
}

// confinedTo reports whether cluster.conf lets a service run on no other node.
func (m *Manager) confinedTo(s *service, id cluster.NodeID) bool {
	return len(m.allowedNodes(s).Without(id)) == 0
}

// stoppedGuest names a VM that stops when a service stops: the service itself, or one that depends on it. It
// returns "" if there is none.
func (m *Manager) stoppedGuest(s *service) string {
	if s.hasGuest() {
		return s.name
	}
	for _, o := range m.dependent {
		if !o.hasGuest() || o.Owner == 0 {
			continue
		}
		link := o
		for left := len(m.dependent); left > 0 && link != nil && !m.softDependency(link); left-- {
			if link = m.Services[link.conf.Depend]; link == s {
				return o.name
			}
		}
	}
	return ""
}

// dataObstacles lists the VM records and the replicas whose last current copy is on a node.
func (m *Manager) dataObstacles(id cluster.NodeID) (list obstacles) {
	others, anyProblems := m.nodesWhere((*node).stays).Without(id), m.anyProblems()
	if len(others) == 0 {
		return nil // the loss of quorum says it all
	}
	for _, s := range m.order {
		r, holder := m.VMRecords[s.name], m.holder(s.name)
		stale := holder == id && r.Problem != ""
		unshared := r.Stored.Has(id) && !others.Has(holder) && !slices.ContainsFunc(r.Stored, others.Has)
		if (stale || unshared) && !m.confinedTo(s, id) {
			list = append(list, obstacle{why: reason.New(whyLastRecord, s.name, m.nodeName(id)), passing: !stale})
		}
		if !anyProblems {
			continue
		}
		if peer := m.outdatedPeer(s, id, others); peer != 0 {
			list = append(list, obstacle{why: reason.New(whyLastReplica, s.name, m.nodeName(id), m.nodeName(peer), m.problems(s, peer, isOldReplica))})
		}
	}
	return list
}

func isOldReplica(p *cluster.Problem) bool { return p.Need.Kind == cluster.NeedReplica }

// outdatedPeer returns a node with a doubtful replica of a VM's disks, if only node id may have a current one.
// Otherwise it returns 0.
func (m *Manager) outdatedPeer(s *service, id cluster.NodeID, others cluster.NodeIDs) cluster.NodeID {
	knownOld := func(p *cluster.Problem) bool { return isOldReplica(p) && p.Severity != cluster.StartBlocker }
	outdated := filter(others, func(o cluster.NodeID) bool { return m.hasProblem(s, o, isOldReplica) })
	current := func(o cluster.NodeID) bool { return !m.hasProblem(s, o, preventsStart) }
	if len(outdated) == 0 || m.hasProblem(s, id, knownOld) || slices.ContainsFunc(others, current) {
		return 0
	}
	return outdated[0]
}

// unmanagedGuests lists the running guests that a drain cannot move, because cluster.conf does not list them.
func (m *Manager) unmanagedGuests(id cluster.NodeID) (list obstacles) {
	for _, g := range m.node(id).Size.Unmanaged {
		if g.Running {
			list = append(list, obstacle{why: reason.New(whyUnmanaged, g.Name, m.nodeName(id)), guest: true})
		}
	}
	return list
}

// overcommitted lists the given services that have left a node for one without enough memory.
func (m *Manager) overcommitted(id cluster.NodeID, moved []*service) (list obstacles) {
	for _, s := range moved {
		if s.Owner != 0 && s.Owner != id && m.lacksMemory(s, s.Owner) {
			list = append(list, obstacle{why: reason.New(whyOvercommits, s.name, m.nodeName(s.Owner))})
		}
	}
	return list
}

// drainWarnings returns the lines of the check for the reply to a drain, which lists the leftovers itself.
func (m *Manager) drainWarnings(id cluster.NodeID) (lines []string) {
	if n := m.node(id); !n.drained() || !n.isMember() {
		return nil
	}
	list := m.unmanagedGuests(id)
	moved := filter(m.order, func(s *service) bool { return s.Home == id && s.Owner != id })
	list = slices.Concat(m.clusterObstacles(id), m.overcommitted(id, moved), m.dataObstacles(id), list)
	for _, s := range moved {
		if guest := m.stoppedGuest(s); guest != "" && !s.migratory() {
			list = append(list, obstacle{why: reason.New(whyDetail, s.name, reason.New(whyStopsGuest, guest))})
		}
	}
	for _, o := range list {
		lines = append(lines, o.why.String())
	}
	return lines
}

// SimulateDrain simulates the drain of a node for a reboot, and returns why the node could not go afterwards, or "" if it
// could. It ignores the obstacles that end by themselves. `predictFailure` is as in Manager.Try.
func (m *Manager) SimulateDrain(id cluster.NodeID, o cluster.RebootOptions, predictFailure func(Action) string) string {
	t, err := m.forecast()
	if err != nil {
		return err.Error()
	}
	t.predictFailure, t.request.ID = predictFailure, "none" // no reply ends the simulation
	c := t.m
	c.Rolling, c.planHeld = nil, false
	t.underWay()
	t.run()
	own := filter(c.order, func(s *service) bool { return s.Owner == id })
	c.actions, c.finds, c.activeSet = nil, nil, nil
	c.Rolling = &rollingReboot{Turns: []turn{{Node: id, Options: o, Step: cluster.RebootDraining, BootID: c.node(id).BootID}}}
	c.forecasting = true
	c.finishStep()
	t.take(c.actions)
	t.run()
	list := slices.Concat(c.forecastObstacles, c.overcommitted(id, own))
	return list.despite(o).lasting().joined().Summary()
}
