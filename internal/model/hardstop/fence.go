package hardstop

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Loss is what explains the loss of a node, beyond the history entry of its fencing.
type Loss struct {
	Eviction string // why the members have evicted the node, or ""
	Test     bool   // fence_check --prove was running
}

// Fence adds the stops that the history entry of a successful fencing implies, and returns them.
func (l *Ledger) Fence(e cluster.Entry, loss Loss, now int64) (stops []Stop) {
	s := Stop{Node: e.To, NodeName: e.NodeName, Cause: fenceCause(e), Noticed: now, Since: e.Ended, Seen: e.Ended}
	services := l.Running(e.To)
	s.Reason = cmp.Or(loss.Eviction, s.Reason)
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

var fenceDevice = regexp.MustCompile(`^(?:(.*); )?(?:method "[^"]*", )?device "([^"]*)"(?:, agent (\S+))?$`)

func fenceCause(e cluster.Entry) Cause {
	c := Cause{Kind: Fenced, At: e.Began, FencedAt: e.Ended, Reason: e.Reason}
	device := fenceDevice.FindStringSubmatch(e.Reason)
	if device != nil {
		c.Reason = device[1]
	}
	switch {
	case e.Fencing().Kind == cluster.FencedByOverride:
		c.Means = "by the acknowledgement of " + e.By
		c.Reason = strings.TrimPrefix(strings.TrimPrefix(e.Reason, "overridden"), ": ")
	case e.By != "":
		c.Means, c.Reason, c.Requested = "on the request of "+e.By, "", true
	case device == nil:
	case device[3] == "fence_watchdog":
		c.Means = "by its watchdog"
	default:
		c.Means = strings.TrimSuffix(fmt.Sprintf("through %s (%s)", device[2], device[3]), " ()")
	}
	return c
}
