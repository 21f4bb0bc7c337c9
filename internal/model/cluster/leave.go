package cluster

import (
	"fmt"
	"strings"
)

// StoppingNotice is the message for administrators while Manager.Stopping is set.
const StoppingNotice = "the cluster is stopping its services, because a planned stop of nodes ends its quorum"

// LeaveNotice returns a message that lists the services that will stop if cmand is stopped on node id. It
// returns "" if no service will stop.
func (st Status) LeaveNotice(id NodeID) string {
	needed, alone := false, true
	for _, m := range st.Members {
		needed = needed || m.ID == id && m.NeededForQuorum
		alone = alone && (m.ID == id || !m.Manager || m.ManagerStopped)
	}
	var names []string
	for _, s := range st.Services {
		local := s.Owner == id && s.Flags&Frozen == 0
		if remote := s.Owner != id && s.Owner != 0; local || remote && needed {
			names = append(names, s.Name)
		}
	}
	list, node := strings.Join(names, ", "), st.NodeName(id, "this node")
	switch {
	case len(names) == 0:
		return ""
	case needed:
		return fmt.Sprintf("Without %s the cluster has no quorum. These services will be stopped until enough nodes return: %s", node, list)
	case alone || st.Manager.Locked || st.Manager.Maintenance != "":
		return fmt.Sprintf("These services will be stopped on %s, and no other node will start them now: %s", node, list)
	case st.Manager.StopMigrates:
		return fmt.Sprintf("These services will leave %s. VMs migrate if they can; the rest are stopped, and restarted on another node where possible: %s", node, list)
	}
	return fmt.Sprintf("These services will be stopped on %s, and restarted on another node where possible: %s", node, list)
}

// StopAllNotice returns the message that precedes a stop of the whole cluster. It lists the services that
// will stop, the guests that keep running, and the nodes that the stop cannot reach. Each list is one
// newline-terminated line.
func (st Status) StopAllNotice() (notice string) {
	var stopped, left, unfenced, absent []string
	for _, s := range st.Services {
		if s.Owner != 0 && s.Flags&Frozen == 0 {
			stopped = append(stopped, s.Name)
		} else if s.Owner != 0 {
			left = append(left, s.Name+" (frozen)")
		}
	}
	for _, m := range st.Members {
		if st.AwaitsFencing(m.ID) {
			unfenced = append(unfenced, m.Name)
		} else if m.Configured && !m.QuorumDevice && !m.Manager && !st.Manager.Stopping {
			absent = append(absent, m.Name)
		}
		if m.Capacity == nil {
			continue
		}
		for _, g := range m.Capacity.Unmanaged {
			if g.Running {
				left = append(left, g.Name+" (unmanaged, on "+m.Name+")")
			}
		}
	}
	list := func(sentence string, names []string) {
		if len(names) > 0 {
			notice += sentence + ": " + strings.Join(names, ", ") + "\n"
		}
	}
	list("These services will be stopped until the cluster starts again", stopped)
	list("These keep running; shut them down before you cut the power", left)
	list("These nodes are not fenced and may still run services; verify that they are off before you power off storage", unfenced)
	list("These nodes are not in the cluster; check them for running guests", absent)
	return notice
}
