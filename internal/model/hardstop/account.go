package hardstop

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// together is the longest time between two stops that one event has caused. It allows for the error of Cause.At.
const together = 2 * time.Minute

// agentTime outlasts a usual run of a fence agent. A node that was lost earlier had failed before the request.
const agentTime = time.Minute

// Event is the stops that have one cause, such as the fencing of a node or a power failure.
type Event struct {
	Cause
	Stops []Stop
}

// Events groups stops by their cause, the newest first.
func Events(stops []Stop) (all []Event) {
	stops = slices.SortedFunc(slices.Values(stops), func(a, b Stop) int {
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Service, b.Service))
	})
	for _, s := range stops {
		if i := slices.IndexFunc(all, func(e Event) bool { return e.explains(s) }); i >= 0 {
			all[i].Stops = append(all[i].Stops, s)
		} else {
			all = append(all, Event{s.Cause, []Stop{s}})
		}
	}
	slices.Reverse(all)
	return all
}

func (e Event) explains(s Stop) bool {
	sameNode, soon := s.Node == e.Node(), s.At-e.At <= together.Milliseconds()
	switch {
	case s.Kind != e.Kind:
		return false
	case s.Kind == Fenced:
		return sameNode && s.FencedAt == e.FencedAt
	case !soon || slices.ContainsFunc(e.Stops, func(o Stop) bool { return o.Service == s.Service }):
		return false
	}
	return s.Kind == HostDown || sameNode && s.Reason == e.Reason
}

// Node returns the node of the first stop. Only an event of the kind HostDown can have others.
func (e Event) Node() cluster.NodeID { return e.Stops[0].Node }

// Nodes returns the sorted names of the nodes.
func (e Event) Nodes() []string { return names(e.Stops, func(s Stop) string { return s.NodeName }) }

// Services returns the sorted names of the services among stops.
func Services(stops []Stop) []string { return names(stops, func(s Stop) string { return s.Service }) }

func names(stops []Stop, name func(Stop) string) (all []string) {
	for _, s := range stops {
		if name(s) != "" {
			all = append(all, name(s))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Style holds what differs between the channels.
type Style struct {
	Clock func(time.Time) string
	Node  func(cluster.NodeID) string
	List  func([]string) string
}

// Text says in sentences what has happened, when and why.
func (e Event) Text(style Style) string {
	nodes, at := style.List(e.Nodes()), style.Clock(time.UnixMilli(e.At))
	switch e.Kind {
	case Fenced:
		fenced := strings.TrimSpace("was fenced at " + style.Clock(time.UnixMilli(e.FencedAt)) + " " + e.Means)
		switch {
		case e.CutOff:
			return fmt.Sprintf("%s was cut off from the cluster at %s, and %s.", nodes, at, fenced)
		case e.Requested && e.FencedAt-e.At > agentTime.Milliseconds():
			return fmt.Sprintf("%s %s. It had been unreachable since %s.", nodes, fenced, at)
		case e.Requested:
			return nodes + " " + fenced + "."
		}
		return strings.TrimSuffix(fmt.Sprintf("%s failed at %s, and %s: %s", nodes, at, fenced, e.Reason), ": ") + "."
	case HostDown:
		return fmt.Sprintf("%s went down without a shutdown shortly after %s, as in a power failure, a crash or a reset.", nodes, at)
	}
	services, verb := Services(e.Stops), "was"
	if len(services) > 1 {
		verb = "were"
	}
	return fmt.Sprintf("%s %s switched off hard on %s at %s: %s.", style.List(services), verb, nodes, at, strings.TrimSuffix(e.Reason, "."))
}

// Outcomes says what has become of the services, in one sentence for each node that has restarted some.
func (e Event) Outcomes(style Style) (lines []string) {
	destroyed := slices.DeleteFunc(slices.Clone(e.Stops), func(s Stop) bool { return s.DestroyedAt == 0 })
	if e.Kind == Fenced && len(destroyed) > 0 {
		at := slices.MaxFunc(destroyed, func(a, b Stop) int { return cmp.Compare(a.DestroyedAt, b.DestroyedAt) }).DestroyedAt
		lines = append(lines, fmt.Sprintf("Switched off by the node itself at %s: %s.", style.Clock(time.UnixMilli(at)), style.List(Services(destroyed))))
	}
	on, last := map[cluster.NodeID][]Stop{}, map[cluster.NodeID]int64{}
	for _, s := range e.Stops {
		if s.Service != "" {
			on[s.RestartedOn], last[s.RestartedOn] = append(on[s.RestartedOn], s), max(last[s.RestartedOn], s.RestartedAt)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(on)) {
		outcome := "Not restarted"
		if id != 0 {
			outcome = fmt.Sprintf("Restarted on %s by %s", style.Node(id), style.Clock(time.UnixMilli(last[id])))
		}
		lines = append(lines, outcome+": "+style.List(Services(on[id]))+".")
	}
	return lines
}

// Entry returns the history entry that tells the stop from its cause to the restart.
func (s Stop) Entry(node func(cluster.NodeID) string) cluster.Entry {
	style := Style{Clock: func(t time.Time) string { return cluster.Clock(t.Unix()) }, Node: node, List: cluster.Abbreviate}
	e := Event{s.Cause, []Stop{s}}
	return cluster.Entry{Began: s.At, Ended: max(s.At, s.RestartedAt), Service: s.Service, What: cluster.EntryHardStop,
		From: s.Node, To: s.RestartedOn, Result: cluster.Warning, Reason: e.Text(style) + " " + strings.Join(e.Outcomes(style), " ")}
}

// Advice says where to look for the cause.
func (e Event) Advice() string {
	if e.CutOff {
		return "Check the restarted services, and look for the cause in the cluster network. The host itself was still running."
	}
	if e.Kind == Fenced && e.Requested && e.FencedAt-e.At <= agentTime.Milliseconds() {
		return "Check the restarted services."
	}
	if e.OfHost() {
		return "Check the restarted services, and look for the cause in the host's log (journalctl -b -1, if it has rebooted)."
	}
	return "Check the guest's file systems, and look for the cause in the host's logs (journalctl -u cmand, /var/log/libvirt/qemu)."
}
