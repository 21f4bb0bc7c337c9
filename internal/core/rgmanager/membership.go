package rgmanager

import (
	"maps"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// membership takes over a new view. A member with another incarnation has left
// and come back between two views. One that cluster.conf does not list takes no
// part: it could not be fenced.
func (m *Manager) membership(ev View) {
	m.interruptSwitch("the cluster membership changed")
	m.speak(ev.Protocol)
	wasQuorate := m.Quorate
	if !wasQuorate || ev.Lapsed {
		m.restoreIntent(ev.Intent, ev.ColdStart)
	}
	m.freeSlot() // what waits for a node that is gone must learn that
	m.resetStaleCheck(ev)
	m.Ring, m.Quorate, m.LastOp = ev.Ring, ev.Quorate, max(m.LastOp, ev.LastOp)
	if m.conf.VotesOf(ev.Online) == m.conf.VotesOf(m.nodeIDs()) {
		m.ExpectedByHand = 0 // all are back
	} else if m.ExpectedByHand > 0 {
		m.ExpectedByHand = m.conf.ExpectedAfter(ev.Online, m.ExpectedByHand)
	}
	if ev.Quorate && m.ExpectedByHand == 0 && !m.conf.QuorumCounts(ev.Online) {
		m.note(0, "notice", "Waiting for quorum: the votes present (%d) are not a majority, and expected_votes %d is too low to be safe; to continue with these nodes, run cman_tool expected -e",
			m.conf.VotesOf(ev.Online), m.conf.ExpectedVotes)
		m.Quorate = false
	}
	victims := m.nodesWhere((*node).victim)
	left, joined := m.changes(ev)
	m.reassignWork(left)

	if ev.Lapsed && wasQuorate && m.Quorate {
		m.forgetQuorum(false)
		wasQuorate = false
	}
	if m.Quorate && !wasQuorate && (m.lacksOwnQuorum() || m.mayBeStale(ev.Latest)) {
		m.Quorate = false
	}
	if m.Quorate && wasQuorate && m.Tracker.LostSyncedNodes(m.epochView()) && m.mayBeStale(ev.Latest) {
		m.Quorate = false
	}
	switch {
	case !m.Quorate:
		if wasQuorate {
			m.forgetQuorum(!m.Maintenance.On)
		}
		return
	case !wasQuorate:
		m.Tracker.Form(m.quorumView(), ev.Latest)
		m.form(ev.Unclean && m.conf.TwoNode)
		m.intentChanged()
		return
	}
	if len(left)+len(joined) > 0 {
		m.Tracker.MembersChanged(m.epochView(), left, ev.Latest)
	}
	if m.quorumView().ProvesByRoster() && len(joined) > 0 {
		m.intentChanged() // a node that confirms this revision has stored the new roster
	}
	delay := m.conf.FenceDaemon.PostFailDelay
	if len(joined) > 0 { // fenced: a join at the same time has its delay count
		delay = m.conf.FenceDaemon.PostJoinDelay
	}
	if slices.ContainsFunc(joined, victims.Has) {
		m.delayVictims()
	}
	for _, id := range left {
		for _, s := range m.order {
			m.answerLost(s, id)
		}
		if !m.node(id).takesPart() {
			m.nodeLost(id, delay)
		}
	}
	m.ringLost(delay)
	for _, id := range joined {
		m.admit(id)
	}
	m.updateMembers(joined)
	m.evaluate()
}

// changes takes over which cmands take part, and returns the nodes where one has gone, and
// those where one has come. A node can be both.
func (m *Manager) changes(ev View) (left, joined []cluster.NodeID) {
	here := map[cluster.NodeID]Member{}
	for _, member := range ev.Members {
		here[member.Node] = member
	}
	reasons := map[cluster.NodeID]cluster.Reason{}
	for _, l := range ev.Left {
		reasons[l.Node] = l.Reason
	}
	for _, id := range m.nodeIDs() {
		n := m.node(id)
		member, up := here[id]
		n.Online = ev.Online.Has(id)
		if n.takesPart() && (!up || member.Incarnation != n.Incarnation) {
			left = append(left, id)
			clean := n.State == released || reasons[id] == cluster.LeftCleanly
			idle := n.answers() && !m.busy(id) || len(m.mayRunOn(id)) == 0 && !m.paused()
			if !up && clean && idle && !n.evicted() {
				planned := n.leaves()
				n.Departed, n.Lingers = planned && !ev.CorosyncStays, planned && ev.CorosyncStays
				m.move(id, down)
			} else {
				m.move(id, unknown)
			}
		}
		if up && !n.takesPart() {
			joined = append(joined, id)
			m.join(id, member)
		}
		if up || !n.Online {
			n.Departed, n.Lingers = false, false
		}
	}
	return left, joined
}

// join begins a new incarnation of a node. That its host was booted since it was
// cut off from its storage ends that.
func (m *Manager) join(id cluster.NodeID, member Member) {
	n := m.node(id)
	if n.SaidOff && !n.cutOff() && n.Host == member.Host && member.Host != "" {
		m.neverOff(id)
	}
	if m.contested() { // it may have had the quorum too, and started something
		m.mayRunAll(id)
	}
	m.move(id, dormant)
	m.forgetByHand(id)
	m.leavePowerAlone(id)
	n.Incarnation, n.Stored = m.nextOp().N, Revision{}
	n.rejoin(member)
	n.Shared.Evicted = false
	n.Watchdog, n.Unfence, n.Problem = member.Watchdog, Op{}, reason.Reason{}
}

// neverOff raises the alarm: a node is back that was said to be off, and has not been
// booted since. It may still run what it ran then.
func (m *Manager) neverOff(id cluster.NodeID) {
	why := "the node was reported as powered off but rejoined without rebooting"
	m.note(0, "crit", "fencing of %s is unreliable: %s; check its fence device", m.nodeName(id), why)
	m.record(cluster.Entry{What: "fence", To: id, Result: cluster.Failure, Reason: why})
	m.mayRunAll(id)
}

// mayRunAll notes that a node may run any service that is not known to run elsewhere.
func (m *Manager) mayRunAll(id cluster.NodeID) {
	for _, s := range m.order {
		if s.Owner == 0 {
			s.suspect(id)
		}
	}
}

// lacksOwnQuorum reports whether a quorum is there only by the votes of nodes whose
// cmand takes no part. Nothing is begun with that: they may know of a newer
// cluster.conf, and would be fenced by a few.
func (m *Manager) lacksOwnQuorum() bool {
	absent, here := m.nodesWhere(func(n *node) bool { return n.Online && !n.takesPart() }), m.nodesWhere((*node).takesPart)
	t := m.tally(m.conf, here)
	if t.Enough() || len(absent) == 0 {
		return false
	}
	m.note(0, "notice", "Waiting for cmand on %s: the nodes running cmand have %d of the %d votes required", m.names(absent), t.Votes(), t.Needed)
	return true
}

// KeepsQuorum reports whether some nodes of a ring that had the quorum have it still. A quorum
// device may have voted for the others. Where votes were not what gave the quorum, nothing speaks
// against it.
func (m *Manager) KeepsQuorum(ring, rest cluster.NodeIDs) bool {
	kept, had := m.conf.Tally(rest, ring, m.ExpectedByHand), m.conf.Tally(ring, ring, m.ExpectedByHand)
	return m.Quorate && (kept.EnoughWithoutDevice() || len(rest) == len(ring) || !had.Enough())
}

// establish notes that a quorum's number is on the disks of enough of its members: a node sends
// no event before it is on its own (daemon.Persist). Each later quorum has one of them in
// it, and gets a higher number. Where their votes are not what gives the quorum, all must
// have it.
func (m *Manager) establish() {
	heard, online := m.nodesWhere((*node).answers), m.online()
	if m.tally(m.conf, heard).Enough() || len(heard) == len(online) {
		m.Tracker.Establish()
	}
}

// trustedOff reports whether cluster.conf exempts a missing node from startup fencing.
func (m *Manager) trustedOff(id cluster.NodeID) bool {
	exempt := m.conf.FenceDaemon.CleanStart || m.conf.FenceDaemon.SkipUndefined && len(m.methods(id)) == 0
	return exempt && !m.Maintenance.Disarmed.Has(id)
}

// form begins again with a quorum: nothing is known of the services until every
// configured node has said what it runs, has been fenced, or is trusted
// through clean_start (rgmanager, "Daemon life cycle, quorum, fencing").
//
// An unclean node of a two-node cluster does not fence the other one to get its
// way: it may have been fenced by it, and they would take turns for ever. It
// waits until the other joins or an administrator acknowledges that it is off.
func (m *Manager) form(unclean bool) {
	m.state.Formed = true
	m.closeBranches()
	m.note(0, "notice", "Quorum formed")
	m.record(cluster.Entry{What: "quorum", Reason: "formed"})
	m.Queued = nil
	var mayRun cluster.NodeIDs
	for _, id := range m.nodeIDs() {
		n := m.node(id)
		switch {
		case n.takesPart():
		case n.down():
			continue
		case m.trustedOff(id):
			n.Shared.Unverified = true
			m.move(id, down)
			continue
		case unclean:
			m.move(id, awaitAck)
			n.Victim.Error = reason.New(whyUncleanStart)
			m.note(0, "warning", "not fencing %s: %s", m.nodeName(id), n.Victim.Error)
		default:
			m.scheduleFencing(id, m.conf.FenceDaemon.PostJoinDelay, reason.New(whyNeverJoined))
		}
		mayRun = mayRun.With(id)
	}
	for _, s := range m.order {
		m.forgetObserved(s)
		s.suspectAtFormation(mayRun) // a node that left cleanly stays, because of a failed or frozen service
	}
	for _, id := range m.nodeIDs() {
		if m.node(id).State == released { // it has not ended, and may have something left to stop
			m.move(id, leaving)
		}
		if m.node(id).takesPart() {
			m.admit(id)
		}
	}
}

// forgetQuorum ends all work, as the quorum is lost: unless there is another one already, every
// member stops what it may run, at once. A stop that is under way on a node that is
// leaving may take its time: nothing else keeps that node.
func (m *Manager) forgetQuorum(stop bool) {
	if u := m.Update; u != nil && u.Active { // it is in force on some
		for _, id := range u.Waiting {
			u.Errors[id] = reason.New(whyUpdateUnconfirmed)
		}
		m.do(Reply{On: u.From, ID: u.ID, Result: cluster.Warning, From: u.Old, To: u.Version, Errors: mapValues(u.Errors, reason.Reason.String)})
		m.Update = nil
	} else if u != nil {
		m.do(Reply{On: u.From, ID: u.ID, Result: cluster.NoQuorum})
		m.unstage()
		m.Update = nil
	}
	m.record(cluster.Entry{What: "quorum", Result: cluster.NoQuorum, Reason: "dissolved"})
	m.Queued = nil
	for _, id := range m.nodeIDs() {
		if d := m.node(id).Drain; d != nil {
			m.do(Reply{On: d.Request.From, ID: d.Request.ID, Result: cluster.NoQuorum})
			m.node(id).Drain = nil
		}
		m.quorumLost(id)
	}
	for _, s := range m.order {
		var ending cluster.NodeID
		if j := s.Job; j != nil && j.Phase == stopping && m.node(j.Node).leaves() {
			ending = j.Node
		}
		m.abandon(s, cluster.NoQuorum)
		for _, id := range s.MayRun {
			if stop && id != ending && m.node(id).takesPart() {
				m.recordDestroyed(s, id)
				m.do(Stop{Op: m.nextOp(), On: id, Service: s.name, Hard: true})
			}
		}
		if stop && s.FrozenUntil != 0 { // frozen by shutdown_policy, not by an administrator
			s.Frozen, s.FrozenUntil = false, 0
		}
		m.forgetObserved(s)
		s.LastOp = Op{N: m.LastOp}
	}
}

// quorumLost ends what a quorum has begun on a node: it is probed, or fenced,
// when there is one again.
func (m *Manager) quorumLost(id cluster.NodeID) {
	n := m.node(id)
	m.forgetByHand(id)
	m.stopTimer(unfenceTimer, id)
	n.Unfence, n.Probed = Op{}, false
	switch {
	case n.State == joining || n.State == ready:
		m.move(id, dormant)
	case !n.takesPart() && !n.down():
		m.move(id, unknown)
	}
	if n.takesPart() {
		m.note(id, "emerg", "#1: Quorum Dissolved")
	}
}

// reassignWork gives the waits and fencings of a cmand that is gone to the lowest
// member. Time starts again there. left are the nodes whose cmand is gone, also those
// where the next one takes part already: it knows nothing of them.
func (m *Manager) reassignWork(left cluster.NodeIDs) {
	by := m.lowestMember()
	continues := func(id cluster.NodeID) bool {
		return m.node(id).takesPart() && !left.Has(id)
	}
	for _, op := range slices.Sorted(maps.Keys(m.Timers)) {
		w := m.Timers[op]
		if continues(w.On) {
			continue
		}
		w.On = by
		m.do(w.wait())
	}
	for _, r := range m.Reboots {
		if !continues(r.By) {
			r.By, r.On = by, Op{}
		}
	}
	for _, id := range m.nodeIDs() {
		n := m.node(id)
		if n.State != fencing || continues(n.Victim.By) {
			continue
		}
		n.Victim.Op = Op{} // it ended with its node
		m.move(id, fencePending)
		m.fence(id)
	}
}
