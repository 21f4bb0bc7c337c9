package hardstop

import (
	"cmp"
	"fmt"

	"fangnetz/internal/model/cluster"
)

// Loss is what explains the loss of a node, beyond the history entry of its fencing.
type Loss struct {
	Eviction string // why the members have evicted the node, or ""
	Test     bool   // fence_check --prove was running
	CutOff   bool   // the node has written to the witness after it had left
}

// Absence says since when and why a node awaits its fencing. A quorum that forms later, as after a restart of cmand,
// knows only that the node has not joined.
type Absence struct {
	Since int64  `json:"since"`
	Cause string `json:"cause"`
	// Inherited is set once the quorum that saw the loss has ended.
	Inherited bool `json:"inherited,omitempty"`
}

// Backdate gives the history entry of a successful fencing the time and the cause of the node's first loss.
func (l *Ledger) Backdate(e cluster.Entry) cluster.Entry {
	first := l.Absences[e.To]
	fenced := e.Fence != nil && e.Result == cluster.Success
	if fenced && first.Inherited {
		report := *e.Fence
		report.Cause = first.Cause
		e.Began, e.Fence, e.Reason = min(first.Since, e.Ended), &report, report.String()
	}
	return e
}

// Fence adds the stops that the history entry of a successful fencing implies, and returns them.
func (l *Ledger) Fence(e cluster.Entry, loss Loss, now int64) (stops []Stop) {
	s := Stop{Node: e.To, NodeName: e.NodeName, Cause: fenceCause(e), Noticed: now, Since: e.Ended, Seen: e.Ended}
	services := l.Running(e.To)
	s.Reason, s.CutOff = cmp.Or(loss.Eviction, s.Reason), loss.CutOff && loss.Eviction == ""
	s.Requested = s.Requested || loss.Test && len(services) == 0
	var lastSight int64
	for _, name := range services {
		lastSight = max(lastSight, cmp.Or(l.Runs[name].LostAt, now))
	}
	if lastSight != 0 { // the quorum may have formed long after the failure
		s.At = min(s.At, lastSight)
	}
	for _, name := range services {
		of := s
		of.Service = name
		stops = append(stops, l.End(of))
	}
	s, _ = l.Add(s)
	return append(stops, s)
}

func fenceCause(e cluster.Entry) Cause {
	report := e.Fencing()
	c := Cause{Kind: Fenced, At: e.Began, FencedAt: e.Ended, Reason: report.Cause}
	switch {
	case report.Kind == cluster.FencedByOverride:
		c.Means = "by the acknowledgement of " + e.By
	case report.Kind == cluster.FencedOnRequest:
		c.Means, c.Reason, c.Requested = "on the request of "+e.By, "", true
	case report.Device == "":
	case report.Agent == "fence_watchdog":
		c.Means = "by its watchdog"
	case report.Agent == "":
		c.Means = "through " + report.Device
	default:
		c.Means = fmt.Sprintf("through %s (%s)", report.Device, report.Agent)
	}
	return c
}
