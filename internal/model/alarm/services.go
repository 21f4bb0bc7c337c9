package alarm

import (
	"strings"

	"fangnetz/internal/model/cluster"
)

// OfIncident returns the code of an incident.
func OfIncident(kind cluster.IncidentKind) Code {
	if kind == cluster.IncidentStopped {
		return RebootStopped
	}
	return Code("service_" + kind)
}

func outOfService(s cluster.Service) bool {
	return s.Incident != nil && s.Incident.Kind != cluster.IncidentDegraded
}

func monitored(st *cluster.Status, s cluster.Service) bool {
	return st.Quorate && st.Manager.Maintenance != cluster.InMaintenance && s.Flags&cluster.Frozen == 0
}

// awaitedBy returns the node for whose fencing a service waits, or 0.
func (l *lister) awaitedBy(s cluster.Service) cluster.NodeID {
	switch {
	case s.Incident == nil || s.Incident.Kind != cluster.IncidentBlocked:
		return 0
	case l.AwaitsFencing(s.LastOwner):
		return s.LastOwner
	}
	return s.AwaitedNode // a quorum that has just formed knows no last owner
}

func (l *lister) addService(code Code, service, text string) *Alarm {
	a := l.add(code, service, text)
	a.Service = service
	return a
}

func (l *lister) services() {
	behind := map[cluster.NodeID][]string{}
	for _, s := range l.Services {
		if len(s.DuplicateOn) > 1 {
			var nodes []string
			for _, id := range s.DuplicateOn {
				nodes = append(nodes, l.nodeName(id))
			}
			a := l.addService(Duplicate, s.Name, s.Name+" is active on multiple nodes (split brain): "+strings.Join(nodes, " and "))
			a.lines = []Line{sentence(a.Text)}
		}
		if s.Incident == nil && s.State == cluster.Failed { // it is frozen, or in maintenance mode
			s.Incident = &cluster.Incident{Kind: cluster.IncidentFailed}
		}
		if s.Incident != nil {
			l.incident(s)
		}
		if s.State == cluster.Started && monitored(&l.Status, s) {
			l.guestChecks(s)
		}
		if r := s.Record; r != nil && l.Quorate {
			for _, id := range r.Behind {
				behind[id] = append(behind[id], s.Name)
			}
			if r.Problem != "" {
				l.addService(RecordBehind, s.Name, "the record of "+s.Name+" is not current: "+r.Problem).Explained = outOfService(s)
			}
		}
	}
	for _, m := range l.Members {
		for _, d := range m.Damage {
			a := l.addService(DataDamaged, d.Service, "the data of "+d.Service+" may be damaged: "+d.Text)
			a.Command = "ssh " + cluster.ShellWord(m.Name) + " cmand record dismiss " + cluster.ShellWord(cluster.ShellWord(d.Service))
		}
		if names := behind[m.ID]; len(names) > 0 {
			a := l.addNode(RecordBehind, m.Name, m.Name+" lacks the current record of "+cluster.Abbreviate(names))
			a.Affects, a.Explained = names, !usable(m)
		}
	}
}

func (l *lister) incident(s cluster.Service) {
	text := s.Incident.Describe(s.Name)
	reset := s.FaultFencing
	if reset != nil && reset.Overdue {
		text = l.nodeName(reset.Node) + " can be reset at any time, because " + text
	} else if reset != nil {
		text = l.nodeName(reset.Node) + " is about to be reset, because " + text
	}
	a := l.addService(OfIncident(s.Incident.Kind), s.Name, text)
	if reset != nil && reset.At != 0 { // in the lines, the cause has the time
		a.Text, a.lines = l.nodeName(reset.Node)+" is reset at about "+cluster.Clock(reset.At)+", because "+s.Incident.Describe(s.Name), Sentences(text)
	}
	a.Explained = l.awaitedBy(s) != 0 || !l.Quorate && a.Code == ServiceBlocked || len(s.DuplicateOn) > 1
	switch {
	case a.Code == ServiceFailed:
		a.Action = "It may still be running on " + l.nodeName(s.LastOwner) + ". Stop its remaining resources there. Then disable the service, and enable it again."
	case a.Code == ServiceDown && l.Manager.Locked: // clusvcadm -e is refused
		a.Action, a.Command = "No service starts until you unlock the cluster.", kindOf(Locked).Command
	case s.Discrepancy != "":
		a.Action, a.Command = discrepancyAdvice(s)
	case s.AwaitsCapacity:
		a.Action, a.Command = "Stop or move another service, or add a node.", ""
	case s.Suspended:
		a.Action = "Resume it to let it continue. The cluster resumes it only to shut it down."
	case s.Retrying && a.Code == ServiceDown:
		a.Action, a.Command = "Fix the cause. The start is repeated automatically.", ""
	case s.FaultRestart != nil, s.FaultFencing != nil && a.Code == ServiceImpaired:
		a.Action = "Repair the storage, the network or the guest before that. A frozen VM is neither resumed nor restarted, so run clusvcadm --unfreeze " +
			cluster.ShellWord(s.Name) + " after the repair."
	case s.Agent == cluster.AgentSilent && a.Code == ServiceImpaired:
		a.Action = "The cluster restarts a hung guest after fault_timeout, by default a minute. To act sooner, look at its console and reset it."
	}
	a.plannedIf(l.Manager.Stopping && a.Code == ServiceDown)
}

func discrepancyAdvice(s cluster.Service) (action, command string) {
	restart := "clusvcadm -R " + cluster.ShellWord(s.Name)
	switch s.Discrepancy {
	case cluster.GuestForgotten:
		return "Do not start it with virsh. After a downgrade of libvirt, install the newer version again. Otherwise restart the VM, which shuts the guest down first.", restart
	case cluster.ForgottenAndReplaced:
		return "A restart or failover would lose the guest's data on that disk. First put the former image back, or save the data from inside the guest. " +
			"Then run " + restart + ".", ""
	case cluster.DiskReplaced:
		return "A restart or failover would lose the guest's data on that disk. To keep it, put the former image back, or copy it with clusvcadm --move-disk. " +
			"To use the new image instead, run " + restart + ".", ""
	}
	return "Restart the VM. With fault_timeout, the cluster does that for a paused guest.", restart
}

func (l *lister) guestChecks(s cluster.Service) {
	noChannel := s.Agent == cluster.AgentNoChannel
	if s.Unready {
		l.addService(GuestNotReady, s.Name, s.Name+" has not become ready within its ready_timeout").Explained = outOfService(s) || noChannel
	}
	switch {
	case noChannel:
		a := l.addService(GuestAgent, s.Name, "the guest check of "+s.Name+" cannot work: the VM has no agent channel")
		a.Transient, a.Action = false, "Add the channel org.qemu.guest_agent.0, and restart the VM. Or remove the attributes heartbeat and ready."
	case s.Agent != "" && s.Agent != cluster.AgentAnswering && !s.Booting:
		a := l.addService(GuestAgent, s.Name, "the heartbeat of "+s.Name+" fails: guest agent "+s.Agent.Describe())
		a.Explained = outOfService(s) || s.Unready
	}
}
