package alarm

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// maxClockOffset is the largest tolerated difference between a node's clock and the clocks of the majority.
const maxClockOffset = 5 * time.Second

func (l *lister) nodeName(id cluster.NodeID) string { return l.NodeName(id, "node "+id.String()) }

func (l *lister) addNode(code Code, node, text string) *Alarm {
	a := l.add(code, node, text)
	a.Node = node
	return a
}

// rolling reports whether a rolling reboot is under way.
func rolling(st cluster.Status) bool { return st.Reboot.Open() && st.Reboot.Incident == nil }

// awayByPlan reports whether a rolling reboot or a shutdown of the cluster explains why a node is not fit.
func (l *lister) awayByPlan(id cluster.NodeID) bool {
	pending := l.Reboot.Pending()
	itsTurn := rolling(l.Status) && len(pending) > 0 && pending[0].ID == id
	return (itsTurn || l.Manager.Stopping) && !l.AwaitsFencing(id)
}

func (l *lister) quorum() {
	local := l.Member(l.Local)
	if !l.Quorate {
		why := cmp.Or(l.WaitingCause, l.Waiting, local.Problem)
		outcome := "this node has no quorum"
		if l.KeptUntil != 0 {
			outcome += "; its services are stopped hard at " + cluster.Clock(l.KeptUntil) + " unless quorum returns"
		} else if l.EndedAt != 0 {
			outcome += "; its services were stopped hard at " + cluster.Clock(l.EndedAt)
		}
		a := l.add(NoQuorum, local.Name, outcome).because(why)
		a.lines = l.withLocalCauses(outcome, why)
		if why != "" {
			a.Action = "No service starts on this node until it has quorum."
		}
	}
	if l.Manager.ServiceRefusal == cluster.TryAgain {
		a := l.add(NoMessages, local.Name, "this node receives no cluster messages")
		if l.Quorate {
			a.lines = l.withLocalCauses(a.Text, l.Waiting)
		}
	}
}

// withLocalCauses returns the lines of an alarm about this node's contact with the others.
func (l *lister) withLocalCauses(outcome, waiting string) []Line {
	lines := append(Sentences(outcome), Sentences(waiting)...)
	if problem := l.Member(l.Local).Problem; !strings.Contains(waiting, problem) {
		lines = append(lines, Sentences(problem)...)
	}
	return lines
}

func (l *lister) nodes() {
	for _, f := range l.Fencing {
		l.fencing(f)
	}
	for _, m := range l.Members {
		if m.Flapping {
			l.addNode(NodeFlapping, m.Name, m.Name+" has been lost three times within an hour")
		}
		var a *Alarm
		switch {
		case m.QuorumDevice || l.AwaitsFencing(m.ID):
		case !m.Online && m.Configured:
			a = l.addNode(NodeOffline, m.Name, m.Name+" is offline")
		case m.Online && m.Problem != "":
			a = l.addNode(NodeUnusable, m.Name, m.Name+" cannot run services: "+m.Problem)
		case m.Online && !m.Manager:
			a = l.addNode(NodeNotMember, m.Name, m.Name+" takes no services, because its cmand is not a member")
		}
		if a != nil {
			joining := l.Manager.MemberRefusal == cluster.NoQuorum // this node does not know the members yet
			a.Explained = !l.Quorate || m.Online && joining && !m.Local
			a.plannedIf(l.awayByPlan(m.ID))
		}
	}
}

func (l *lister) modes() {
	if l.Reboot.Open() && l.Reboot.Incident != nil {
		l.add(RebootStopped, cluster.RebootSubject, l.Reboot.Incident.Describe(cluster.RebootSubject))
	}
	if m := l.Manager.Maintenance; m != "" {
		if a := l.add(Maintenance, l.Cluster.Name, "maintenance mode suspends recovery"); m != cluster.InMaintenance {
			a.Action, a.Command = "Cluster "+m.Notice()+".", ""
		}
	}
	if l.Manager.Locked {
		l.add(Locked, l.Cluster.Name, "the cluster is locked, so no service starts or fails over")
	}
}

func (l *lister) quorumDevice() {
	d := l.Device
	if d == nil {
		return
	}
	title := "the " + d.Title() + " " + d.Name
	add := func(code Code, text string) *Alarm {
		a := l.add(code, d.Name, text)
		if d.Kind != cluster.DeviceDisk {
			a.Action, a.Command = kindOf(DeviceOffline).Action, "corosync-qdevice-tool -sv"
		}
		return a
	}
	switch {
	case d.Disk != nil && d.Disk.Unused:
		code, state := DeviceOffline, " does not vote"
		if d.Voting { // the node casts the vote in its place
			code, state = DeviceFault, " has a fault"
		}
		a := add(code, title+state+", and has never worked on this node: "+d.Problem)
		a.Action, a.Command = "Remove <quorumd>, or provide the disk. Until then, two_node applies and fencing decides a split.", "mkqdisk -L"
		return
	case !d.Voting && d.Voteless():
		a := add(DeviceOffline, title+" is offline: "+d.Problem)
		a.Action, a.Explained = "Repair it. Quorum does not depend on it, but a failover takes longer without it.", !l.Quorate
	case !d.Voting:
		votesForOthers := !l.Quorate && d.Disk != nil && d.Disk.Rivalled
		add(DeviceOffline, title+" does not vote: "+d.Problem).Explained = votesForOthers
	case d.Problem != "":
		add(DeviceFault, title+" has a fault: "+d.Problem)
	}
	for _, name := range l.InactiveOnDisk() {
		a := add(DeviceFault, name+" is not active on "+title)
		a.Action, a.Command = "Check that node's heuristics, and that it uses the same disk.", "mkqdisk -d -L"
		a.plannedIf(rolling(l.Status))
	}
	if d.Disk == nil {
		return
	}
	for i, h := range d.Disk.Heuristics {
		if h.Misses > 0 {
			add(HeuristicFails, fmt.Sprintf("heuristic %d of the %s fails; the score is %d, and %d is required", i+1, d.Title(), d.Disk.Score, d.Disk.MinScore))
		}
	}
}

// redundancy adds the faults of nodes that stop no service yet.
func (l *lister) redundancy() {
	for _, link := range l.LinksDown {
		name := fmt.Sprint("link ", link.Number)
		l.add(LinkDown, name, "cluster "+name+" to "+l.nodeName(link.Node)+" is down")
	}
	if l.OutageProblem != "" {
		l.add(OutageInactive, l.Cluster.Name, "outage_timeout is not in effect: "+l.OutageProblem)
	}
	for _, m := range l.Members {
		if m.ClockOffset != nil {
			if off := time.Duration(*m.ClockOffset) * time.Millisecond; off.Abs() > maxClockOffset {
				l.addNode(ClockWrong, m.Name, fmt.Sprintf("the clock of %s differs from the other nodes by %v", m.Name, off.Round(100*time.Millisecond)))
			}
		}
		if units := m.BootConflicts; len(units) > 0 {
			l.addNode(BootConflict, m.Name, units.Describe(m.Name)).Command = units.Remedy(m.Name)
		}
		if o := m.OlderConfig; o.Newer != 0 {
			l.addNode(ConfigOlder, m.Name, o.Describe(m.Name)).Command = o.Remedy(m.Name)
		}
		if s := m.Storage; s != nil && s.State == cluster.StorageUnavailable {
			l.addNode(NoSharedStorage, m.Name, "shared storage is configured but cannot start on "+m.Name+": "+s.Reason)
		}
	}
}
