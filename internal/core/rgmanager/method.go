package rgmanager

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// fence begins a round on a victim: one member tries its methods in file order
// (cman, "Fencing semantics"). The lowest member has the first round; when all
// methods have failed the next member has the next one, for the way to the
// switch may be broken from one of them only.
func (m *Manager) fence(id cluster.NodeID) {
	n := m.node(id)
	if n.State != fencePending || !m.Quorate {
		return
	}
	if m.Maintenance.On {
		m.suspendFencing(id)
		return
	}
	v := &n.Victim
	v.By, v.Method, v.Tried = m.memberAfter(v.By), 0, nil
	if m.CutOff(v.By) { // it has lost to the victim, and must not fence it
		m.roundFailed(id)
		return
	}
	m.note(v.By, "info", "fencing node %s", m.nodeName(id))
	m.tryMethod(id)
}

// memberAfter is the member with the next higher id whose cmand takes part; the
// lowest comes after the highest.
func (m *Manager) memberAfter(id cluster.NodeID) cluster.NodeID {
	up := m.nodesWhere((*node).takesPart)
	if i := slices.IndexFunc(up, func(o cluster.NodeID) bool { return o > id }); i >= 0 {
		return up[i]
	}
	return m.lowestMember()
}

// selfFence is how long after its loss a node has certainly reset itself; 0: it
// has announced no armed watchdog, and may never do so (fencing-quorum,
// "Self-fencing and watchdogs").
func (m *Manager) selfFence(n *node) time.Duration {
	if n.Watchdog == 0 || m.conf.TwoNode {
		return 0
	}
	return m.Timeouts().Watchdog + time.Duration(n.Watchdog)*time.Millisecond
}

// methods are those of a node, in file order.
func (m *Manager) methods(id cluster.NodeID) []conf.FenceMethod {
	if n := m.conf.NodeByID(id); n != nil {
		return n.Fence
	}
	return nil
}

// tryMethod runs the victim's next method that can count, or ends the round. A
// node without any is asked for once a round, so that the log tells of it.
func (m *Manager) tryMethod(id cluster.NodeID) {
	if m.Maintenance.On { // a fence_node had no effect
		m.roundFailed(id)
		return
	}
	n, methods := m.node(id), m.methods(id)
	v := &n.Victim
	for ; v.Method == 0 || v.Method < len(methods); v.Method++ {
		if v.Method < len(methods) {
			if n.cutOff() && m.fabric(methods[v.Method]) { // and it has not been booted since
				v.Fabric = true
				m.fencingClaimed(id)
				return
			}
			if why := m.ineffective(methods[v.Method], id, v.By); !why.IsZero() {
				m.attempted(id, cluster.Attempt{Method: methods[v.Method].Name, Device: methods[v.Method].Devices[0].Name}, why)
				continue
			}
		}
		m.move(id, fencing)
		v.Op = m.nextOp()
		v.Fabric = v.Method < len(methods) && m.fabric(methods[v.Method])
		v.Watchdog = v.Method < len(methods) && m.selfFencing(methods[v.Method])
		if v.Fabric {
			n.apply(onAgentStarted)
		}
		m.beginReboot(id)
		m.do(m.fenceAction(id))
		return
	}
	m.roundFailed(id)
}

// fenceAction is the method under way.
func (m *Manager) fenceAction(id cluster.NodeID) Fence {
	v := &m.node(id).Victim
	split := slices.ContainsFunc(m.Reboots, func(r *reboot) bool { return r.Off == v.Op })
	return Fence{Op: v.Op, On: v.By, Victim: id, Method: v.Method, SelfFence: m.selfFence(m.node(id)), Fabric: v.Fabric, Split: split}
}

// selfFencing reports whether a method waits for the victim's own watchdog.
func (m *Manager) selfFencing(method conf.FenceMethod) bool {
	return slices.ContainsFunc(m.conf.FenceDevices, func(d conf.FenceDevice) bool {
		return d.Agent == "fence_watchdog" && slices.ContainsFunc(method.Devices, func(of conf.Device) bool { return of.Name == d.Name })
	})
}

// fabric reports whether a method cuts a node off from its storage rather than
// from its power: it uses a device that some node's <unfence> names.
func (m *Manager) fabric(method conf.FenceMethod) bool {
	return slices.ContainsFunc(method.Devices, func(d conf.Device) bool {
		return slices.ContainsFunc(m.conf.Nodes, func(n conf.Node) bool {
			return slices.ContainsFunc(unfenceDevices(&n), func(u conf.Device) bool { return u.Name == d.Name })
		})
	})
}

// ineffective says why a method cannot cut the victim off, although its agent
// would report success; empty: it can. Where a node has not been unfenced,
// no key is registered that could be removed (fencing-quorum, "Unfencing").
func (m *Manager) ineffective(method conf.FenceMethod, victim, by cluster.NodeID) reason.Reason {
	if m.Maintenance.Disarmed.Has(victim) && (m.fabric(method) || m.selfFencing(method)) {
		return reason.New(whyDisarmed, m.nodeName(victim))
	}
	if m.selfFencing(method) && m.anyNode((*node).runsDLM) {
		return reason.New(whyWatchdogKeepsLocks, m.nodeName(victim))
	}
	if !m.fabric(method) {
		return reason.Reason{}
	}
	for _, id := range []cluster.NodeID{victim, by} {
		if n := m.node(id); !n.unfenced() && !(id == victim && n.Registered) {
			return reason.New(whyNeverUnfenced, m.nodeName(id))
		}
	}
	return reason.Reason{}
}

// fenced ends the method under way. A success is a claim: the victim must also
// have left the ring.
func (m *Manager) fenced(ev Fenced) {
	n := m.node(ev.Victim)
	switch {
	case !m.lists(ev.Victim):
		if h := ev.ByHand; h != nil {
			m.do(Reply{On: h.From, ID: h.ID, Result: cluster.TargetDead})
		}
		return
	case ev.ByHand != nil:
		m.fenceNode(ev.Victim, *ev.ByHand)
		return
	case n.State != fencing || n.Victim.Op != ev.Op:
		if n.takesPart() && n.maybeCutOff() && m.Quorate { // it came back, and the agent acted all the same
			n.apply(onUnfenceRequired)
			m.unfence(ev.Victim)
		}
		return
	}
	m.poweredOff(ev)
	v := &n.Victim
	v.Op = Op{}
	for _, a := range ev.Attempts {
		m.attempted(ev.Victim, a, reason.Literal(a.Error))
	}
	if ev.Error == "" {
		m.fencingClaimed(ev.Victim)
		return
	}
	if v.Error = reason.Literal(ev.Error); len(ev.Attempts) == 0 {
		m.tell(ev.Victim, "", v.Error)
	}
	if ev.CutOff {
		m.selfCutOff(v.By)
	}
	if ev.Manual || ev.CutOff { // later methods are not tried: fence_manual waits for a person
		m.roundFailed(ev.Victim)
		return
	}
	v.Method++
	m.tryMethod(ev.Victim)
}

// selfCutOff is told when a member has found that it was cut off from its
// storage, as the loser of two halves does: what it runs cannot write any more.
func (m *Manager) selfCutOff(id cluster.NodeID) {
	n := m.node(id)
	if !n.takesPart() || n.cutOff() {
		return
	}
	n.apply(onFenced)
	m.record(cluster.Entry{What: "fence", To: id, Reason: "the node detected that it is fenced from shared storage"})
	m.admit(id)
}

// attempted adds one run of an agent to the victim's record, and a failure to
// the history, once: attempts may continue for days.
func (m *Manager) attempted(id cluster.NodeID, a cluster.Attempt, failure reason.Reason) {
	v := &m.node(id).Victim
	a.By, a.At, a.Error = v.By, m.Shown(m.Now), failure.Text
	v.Tried = append(v.Tried, attempt{a, reason.Reason{Code: failure.Code, Args: failure.Args}})
	if !failure.IsZero() {
		v.Error = failure
		m.tell(id, describe(a)+": ", failure)
	}
}

// describe names what was tried.
func describe(a cluster.Attempt) string {
	text := fmt.Sprintf("method %q, device %q", a.Method, a.Device)
	if a.Agent != "" {
		text += ", agent " + a.Agent
	}
	return text
}

// maxTold bounds how many different failures of one victim the history gets.
const maxTold = 64

// tell adds a failure to the history that it does not have yet.
func (m *Manager) tell(id cluster.NodeID, prefix string, why reason.Reason) {
	v := &m.node(id).Victim
	timeless := strings.Map(func(r rune) rune { // agents stamp their words with the time
		if r >= '0' && r <= '9' {
			return -1
		}
		return r
	}, prefix+why.Text+string(why.Code))
	if key := fmt.Sprint(v.By, timeless); !slices.Contains(v.Told, key) && len(v.Told) < maxTold {
		v.Told = append(v.Told, key)
		m.record(cluster.Entry{Began: v.Since, What: "fence", From: v.By, To: id, Result: cluster.Failure, Reason: prefix + why.String()})
	}
}

// roundFailed has the next member try, after override_time, for ever.
func (m *Manager) roundFailed(id cluster.NodeID) {
	v := &m.node(id).Victim
	m.note(v.By, "err", "fence %s failed", m.nodeName(id))
	v.Attempts++
	m.move(id, fencePending)
	m.startTimer(max(m.conf.FenceDaemon.OverrideTime, time.Second), fenceTimer, id)
}

// methodsChanged begins again with a victim whose methods a new configuration
// has changed; a success that was reported stays one of the method it was.
func (m *Manager) methodsChanged(id cluster.NodeID) {
	if slices.ContainsFunc(m.methods(id), m.fabric) {
		m.stopTimer(outliveTimer, id)
		m.startTimer(m.outlive(), outliveTimer, id)
	}
	if m.node(id).State == fencing {
		m.move(id, fencePending)
		m.fence(id)
	}
}
