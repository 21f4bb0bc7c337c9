package local

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/core/fencewait"
	"fangnetz/internal/model/cluster"
)

// ExplainWaits adds to a status what this node waits for, until when, and which command ends the wait.
func (c *Core) ExplainWaits(st *cluster.Status, now time.Time) {
	st.Waiting = c.QuorumWait(now)
	m := c.replica.Manager()
	if m == nil {
		return
	}
	st.OutageProblem = c.outageProblem()
	if i := slices.IndexFunc(st.Members, func(m cluster.Member) bool { return m.Local }); i >= 0 && c.unsaved != nil {
		st.Members[i].Problem = cmp.Or(st.Members[i].Problem, unsavedProblem)
	}
	for _, s := range st.Services {
		if f := s.FaultFencing; f != nil && s.Incident != nil {
			s.Incident.Cause = strings.TrimSuffix(s.Incident.Cause, ".") + "; " + c.announcement(s.Name, *f)
		}
	}
	proceeds := c.InStep() && c.unsaved == nil // a node that cannot write its state fences nobody
	for i, f := range st.Fencing {
		if v := c.victims[f.Node]; v.wait.Cause != "" && proceeds {
			why := v.wait.Cause.Explain()
			noDevice := slices.Contains(c.Conf().FencedOnlyByWatchdog(), c.Conf().NodeName(f.Node))
			if v.wait.Cause == fencewait.Unanswered && noDevice {
				why = "it does not answer, and only its watchdog can fence it"
			}
			if at := v.waitAt.Add(v.wait.Grace); v.wait.Grace > 0 && at.Before(v.deadline()) {
				why += ", and it is fenced at " + clockTime(at) + " if it stays silent"
			}
			if !now.After(v.deadline()) { // a stalled member or ring delays the timers
				why += "; the cluster waits until about " + clockTime(v.deadline())
			}
			remedy := "if the node is off, fence_ack_manual %s ends the wait"
			if v.wait.Cause == fencewait.Alive && noDevice {
				remedy = "repair the cluster network within outage_timeout, or switch the node off and then run fence_ack_manual %s"
			} else if v.wait.Cause == fencewait.Alive {
				remedy = "repair the cluster network within outage_timeout, or run fence_node %s"
			}
			st.Fencing[i].Waiting = why + "; " + fmt.Sprintf(remedy, c.Conf().NodeName(f.Node))
		}
	}
}

// announcement says when fault_fencing resets a node, and how to prevent that.
func (c *Core) announcement(service string, f cluster.FaultFencing) string {
	when := "as soon as its other services have left"
	if f.At != 0 {
		when = "at " + clockTime(time.Unix(f.At, 0)) + " or shortly after, if the fault lasts"
		if cluster.IsTree(service) {
			when += " and killing the users of its file systems does not end it"
		}
	}
	return fmt.Sprintf("fault_fencing will reset %s %s; to prevent that, run %s", c.Conf().NodeName(f.Node), when, f.Command)
}

func clockTime(t time.Time) string { return t.Format(time.TimeOnly) }

// QuorumWait says why this node has no quorum, what becomes of its services, and how to end the wait. It returns "" if
// the node has quorum.
func (c *Core) QuorumWait(now time.Time) string {
	m := c.replica.Manager()
	var text string
	switch {
	case m != nil && m.Quorate && c.isReceiving(now):
		return ""
	case m != nil && m.Quorate:
		text = "corosync has not formed a new membership; check the cluster network"
	case m != nil && m.Stale.Waits():
		text = m.StaleProblem()
	default:
		text = c.missingVotes()
	}
	switch {
	case c.Disarmed():
		return text + "; local services keep running, because maintenance mode is on"
	case c.RidesOutage(now):
		return text + "; local services keep running until " + clockTime(c.outage.stopAt) + " (outage_timeout)"
	}
	return text
}

func (c *Core) missingVotes() string {
	var offline, withoutDaemon cluster.NodeIDs
	for _, n := range c.Conf().Nodes {
		if v := c.View(); n.ID != c.local && !v.Online.Has(n.ID) {
			offline = offline.With(n.ID)
		} else if !v.Members.Has(n.ID) {
			withoutDaemon = withoutDaemon.With(n.ID)
		}
	}
	switch {
	case c.View().Quorate && len(withoutDaemon) > 0:
		return "cmand has not joined on " + c.nodeNames(withoutDaemon) + "; start it there"
	case len(offline) == 0:
		return "the nodes are forming the cluster"
	}
	text, wayOut := "this node cannot reach "+c.nodeNames(offline), "cman_tool expected -e 1"
	if d := c.device; d != nil && !d.Voting && d.Problem != "" {
		text += fmt.Sprintf(", and the %s does not vote (%s)", d.Title(), d.Problem)
		if d.Disk != nil && d.Disk.Awaited != 0 {
			wayOut = "fence_ack_manual " + c.Conf().NodeName(d.Disk.Awaited)
		}
	}
	if d := c.device; d != nil && d.Disk != nil && d.Disk.Rivalled {
		return text + "; the other side is running, so repair the cluster network"
	}
	return text + "; repair that, or verify that every missing node is off and run '" + wayOut + "'"
}

// outageProblem says why a configured outage_timeout does not protect this node's services, or returns "".
func (c *Core) outageProblem() string {
	switch m := c.replica.Manager(); {
	case c.Conf().OutageTimeout == 0 || len(c.Conf().Nodes) == 1:
		return ""
	case c.self.IgnoresKeep:
		return "the watchdog process is that of release 0.6; run clusvcadm --reboot " + c.Conf().NodeName(c.local)
	case !m.Quorate || c.outage.limit > 0:
		return ""
	case len(m.UnawareOfOutages()) > 0:
		return c.nodeNames(m.UnawareOfOutages()) + " must join once with that setting"
	}
	return "too few nodes have saved it; check the state directory on each node"
}

func (c *Core) nodeNames(ids cluster.NodeIDs) string {
	var all []string
	for _, id := range ids {
		all = append(all, c.Conf().NodeName(id))
	}
	return strings.Join(all, ", ")
}
