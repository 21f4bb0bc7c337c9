package luci

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// failoverShown is how long Status describes the failover of a node that has returned. It covers a weekend.
const failoverShown = 72 * time.Hour

// failover is the latest fencing of a node, and what followed.
type failover struct {
	fence cluster.Entry
	// before has the node of each service at that time, or 0 if it was stopped, as far as the history reaches.
	before map[string]cluster.NodeID
	after  map[string]cluster.Entry // the next successful operation on each service
}

func places(e cluster.Entry) bool {
	return e.Service != "" && e.Result == cluster.Success && e.What != "destroy" && e.What != "postpone" && !changedNothing(e) && !keepsPlacement(e)
}

// failoversIn returns the failovers in a history, the newest first.
func failoversIn(past []cluster.Entry) (all []failover) {
	for i, e := range slices.Backward(past) {
		fenced := e.What == "fence" && e.Result == cluster.Success
		if fenced && !slices.ContainsFunc(all, func(f failover) bool { return f.fence.To == e.To }) {
			all = append(all, failoverAt(past, i))
		}
	}
	return all
}

func failoverAt(past []cluster.Entry, at int) failover {
	f := failover{past[at], map[string]cluster.NodeID{}, map[string]cluster.Entry{}}
	for i, e := range past {
		switch _, known := f.after[e.Service]; {
		case !places(e):
		case i < at:
			f.before[e.Service] = e.To
		case !known:
			f.after[e.Service] = e
		}
	}
	return f
}

// lost reports whether a service ran on the fenced node.
func (f failover) lost(s cluster.Service) bool {
	if node, known := f.before[s.Name]; known {
		return node == f.fence.To
	}
	next, moved := f.after[s.Name]
	takenOver := moved && next.From == 0 && next.By == ""
	return s.LastOwner == f.fence.To && (takenOver || s.Owner == 0 && s.Incident != nil)
}

var fenceDevice = regexp.MustCompile(`device "([^"]*)"(?:, agent (\S+))?$`)

// means says how a node was fenced.
func (f failover) means() string {
	device := fenceDevice.FindStringSubmatch(f.fence.Reason)
	switch {
	case f.fence.FencedBy() == "override":
		return "by the acknowledgement of " + f.fence.By
	case f.fence.By != "":
		return "on the request of " + f.fence.By
	case device == nil:
		return "(" + f.fence.Reason + ")"
	case device[2] == "fence_watchdog":
		return "by its watchdog"
	}
	return strings.TrimSuffix(fmt.Sprintf("through %s (%s)", device[1], device[2]), " ()")
}

// failoverBanner tells what has happened to a node and its services.
func (p picture) failoverBanner(f failover) banner {
	node := p.target(f.fence)
	b := banner{Link: link("/history", "node", node), More: "History", subject: node,
		Text: fmt.Sprintf("%s failed at %s, and was fenced at %s %s.", node, clock(time.UnixMilli(f.fence.Began)), clock(time.UnixMilli(f.fence.Ended)), f.means())}
	if f.fence.FencedBy() == "external" {
		b.Text = fmt.Sprintf("%s was fenced at %s %s.", node, clock(time.UnixMilli(f.fence.Ended)), f.means())
	}
	on, last := map[cluster.NodeID][]string{}, map[cluster.NodeID]int64{}
	for _, s := range p.Status.Services {
		if e := f.after[s.Name]; f.lost(s) {
			on[e.To], last[e.To] = append(on[e.To], s.Name), max(last[e.To], e.Ended)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(on)) {
		outcome := "Not restarted"
		if id != 0 {
			outcome = fmt.Sprintf("Restarted on %s by %s", p.shortNames([]string{p.NodeName(id)}), clock(time.UnixMilli(last[id])))
		}
		b.Lines = append(b.Lines, outcome+": "+cluster.Abbreviate(on[id])+".")
	}
	return b
}

// withFailovers adds the recent failovers. That of a node that is still offline takes the place of its alarm.
func (p picture) withFailovers(all []banner, now time.Time) []banner {
	for _, f := range p.failovers {
		node := p.Status.Member(f.fence.To)
		if !node.Configured || p.Status.AwaitsFencing(node.ID) || now.Sub(time.UnixMilli(f.fence.Ended)) > failoverShown {
			continue
		}
		b := p.failoverBanner(f)
		if i := slices.IndexFunc(all, func(o banner) bool { return o.offline && o.subject == node.Name }); i >= 0 {
			b.Bad, b.Action = true, all[i].Text+" "+all[i].Action
			all[i] = b
		} else if node.Online && len(b.Lines) > 0 {
			b.past, b.Action = true, "It has rejoined. Check the restarted services, and look for the cause in its log (journalctl -b -1). Rebalance spreads the VMs again."
			all = append(all, b)
		}
	}
	return all
}
