package qdisk

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// recordDecision records whether this partition has won the quorum disk's votes after nodes have left, and why.
func (e *Election) recordDecision() {
	d := &cluster.SplitDecision{Ring: e.ring.Seq, Members: e.ring.Members.IDs(), Won: e.holding, Reason: e.problem()}
	if d.Won {
		var reasons []string
		for _, id := range e.departed.IDs() {
			reasons = append(reasons, fmt.Sprintf("node %d %s", id, e.whyBeaten(&e.peers[id])))
		}
		d.Reason = cmp.Or(e.contested, strings.Join(reasons, ", "))
	}
	e.decision, e.departed = d, 0
}

func (e *Election) whyBeaten(p *peer) string {
	switch {
	case p.Failing:
		return "fails the heuristics"
	case p.State == None:
		return "has shut down"
	case p.silent > e.silence():
		return "has no disk heartbeat"
	case p.Claim:
		return "did not contest the votes in time"
	}
	// The other node saw the split first and withdrew.
	if won, why := e.outranks(e.claimants(e.ring.Members)|SetOf(e.set.Local), e.departed); won {
		return "yielded because this partition " + why
	}
	return "does not claim the votes"
}

// problem returns the reason why this node does not hold the quorum disk's votes, or "" if it does.
func (e *Election) problem() string {
	switch {
	case e.holding:
		return ""
	case e.claim && e.defeatUnseen():
		return "cmand has not seen the last split yet; check that it is running"
	case e.claim:
		return "the disk has not confirmed this partition's claim"
	}
	return e.reason
}

func (e *Election) visible() Set {
	return e.where(func(p *peer) bool { return p.State >= Running && p.beats >= e.set.TKOUp })
}

// Status returns the parts of the quorum device's status that the election knows.
func (e *Election) Status() cluster.QuorumDevice {
	return cluster.QuorumDevice{Kind: cluster.DeviceDisk, Votes: e.set.Votes, Problem: e.problem(), Decision: e.decision,
		Disk: &cluster.DiskStatus{State: e.state().String(), Master: e.masterID(), Visible: e.visible().IDs(), Awaited: e.Awaited().Node,
			Rivalled: !e.stalled(e.decided) && e.claimants(e.others()&^e.ring.Members) != 0,
			Score:    e.score.Points, MinScore: e.set.MinScore, MaxScore: e.set.MaxScore()}}
}

// StatusFile returns the contents of status_file, in the format of RHCS.
func (e *Election) StatusFile(at time.Time) string {
	var b strings.Builder
	set := func(name string, s Set) {
		b.WriteString(name + " Set: {")
		for _, id := range s.IDs() {
			fmt.Fprintf(&b, " %d", id)
		}
		b.WriteString(" }\n")
	}
	fmt.Fprintf(&b, "Time Stamp: %s\nNode ID: %d\nScore: %d/%d (Minimum required = %d)\nCurrent state: %v\n",
		at.Format(time.ANSIC), e.set.Local, e.score.Points, e.set.MaxScore(), e.set.MinScore, e.state())
	set("Initializing", e.where(func(p *peer) bool { return p.State == Initializing && p.beats > 0 }))
	set("Visible", e.visible())
	switch master := e.masterID(); {
	case e.state() == Initializing:
	case master == 0:
		b.WriteString("Master Node ID: (none)\n")
	default:
		fmt.Fprintf(&b, "Master Node ID: %d\n", master)
		set("Quorate", e.claimants(e.peers[master].Ring.Members))
	}
	return b.String() + "\n"
}

// nodeList formats a set as "node 1" or "nodes 1 2".
func nodeList(s Set) string {
	text := "node"
	if len(s.IDs()) > 1 {
		text += "s"
	}
	for _, id := range s.IDs() {
		text += " " + id.String()
	}
	return text
}
