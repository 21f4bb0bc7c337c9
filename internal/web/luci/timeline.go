package luci

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// stay is a period during which a service ran on a node.
type stay struct {
	Service  string
	Node     cluster.NodeID
	From, To int64 // Unix time in milliseconds
}

// mishap is a failed operation on a service.
type mishap struct {
	Service string
	Node    cluster.NodeID // where the operation failed
	At      int64
	Text    string
}

// stays returns the periods during which each service ran on each node, and the failed operations. `past` is
// the history, oldest entry first; `from` and `now` bound the time range. Before its first entry, a service
// is assumed to have run on that entry's source node.
func (p picture) stays(past []cluster.Entry, from, now int64) (all []stay, wrong []mishap) {
	open := map[string]*stay{}
	leave := func(service string, at int64) {
		if s := open[service]; s != nil {
			s.To = at
			all = append(all, *s)
			delete(open, service)
		}
	}
	seen := map[string]bool{}
	for _, e := range past {
		if e.What == cluster.EntryFence && e.Result == 0 {
			for name, s := range open {
				if s.Node == e.To {
					leave(name, e.Began)
				}
			}
		}
		if e.Service == "" || e.From == 0 && e.To == 0 || changedNothing(e) {
			continue
		}
		if e.Result != 0 {
			on := cmp.Or(e.To, e.From)
			if e.Failure != nil {
				on = cmp.Or(e.Failure.Node, on)
			}
			wrong = append(wrong, mishap{e.Service, on, e.Ended, fmt.Sprintf("%s: %v. %s", e.What, e.Result, e.Reason)})
			continue
		}
		if !seen[e.Service] && e.From != 0 {
			open[e.Service] = &stay{Service: e.Service, Node: e.From, From: from}
		}
		seen[e.Service] = true
		ofFormerHost := e.What.Effect() == cluster.Ends && open[e.Service] != nil && open[e.Service].Node != e.From
		if e.What.Effect() == cluster.Stays || ofFormerHost {
			continue
		}
		gone := e.Began
		if strings.HasPrefix(e.Service, "vm:") && e.What.Effect() == cluster.MovesLive {
			gone = e.Ended // a VM keeps running during a live migration
		}
		leave(e.Service, gone)
		if e.To != 0 {
			open[e.Service] = &stay{Service: e.Service, Node: e.To, From: e.Ended}
		}
	}
	for _, s := range p.Status.Services {
		if o := open[s.Name]; o != nil && o.Node != s.Owner || s.Owner == 0 {
			gone := max(s.LastTransition, 0)
			for _, f := range p.Status.Fencing {
				if o != nil && f.Node == o.Node {
					gone = max(gone, f.Since)
				}
			}
			leave(s.Name, gone*1000)
		}
		if s.Owner != 0 && open[s.Name] == nil {
			open[s.Name] = &stay{Service: s.Name, Node: s.Owner, From: p.arrivals.since(s) * 1000}
		}
		leave(s.Name, now)
	}
	return all, wrong
}

// timeLine is the data for the timeline template: rows of bars, with positions in percent.
type timeLine struct {
	From, Middle string
	Rows         []track
	Key          []span // legend of the node colors, if a row can show several nodes
}

type track struct {
	Name, Link, Text string
	Spans            []span
	Faults           []span
}

type span struct {
	X, Width    string
	Colour      int // index of the node's color
	Label, Text string
}

// windows lists the periods that a timeline can cover.
var windows = []time.Duration{time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour, 365 * 24 * time.Hour}

// window returns the shortest period in `windows` that covers the latest three history entries, or the
// longest if none does.
func window(past []cluster.Entry, now int64) time.Duration {
	since := now
	if len(past) > 0 {
		since = past[max(0, len(past)-3)].Began
	}
	for _, w := range windows {
		if now-since <= w.Milliseconds() {
			return w
		}
	}
	return windows[len(windows)-1]
}

// barCharacters is the length of a label that fills a whole bar of a timeline.
const barCharacters = 100

// maxTracks is the maximum number of services in a timeline.
const maxTracks = 30

// timeLine builds the timeline of where services ran, with a row for each service. If service is not empty,
// it shows only that service, with a row for each node.
func (p picture) timeLine(past []cluster.Entry, service string, now time.Time) timeLine {
	own := slices.DeleteFunc(slices.Clone(past), func(e cluster.Entry) bool { return e.Service == "" || service != "" && e.Service != service })
	if len(own) == 0 {
		return timeLine{}
	}
	end := now.UnixMilli()
	width := window(own, end).Milliseconds()
	from := end - width
	t := timeLine{From: clock(time.UnixMilli(from)), Middle: clock(time.UnixMilli(from + width/2))}
	columns := p.columns()
	stays, wrong := p.stays(past, from, end)
	at := func(ms int64) string { return fmt.Sprintf("%.2f", 100*float64(max(ms, from)-from)/float64(width)) }
	tracks := map[string]*track{}
	find := func(service, node string) *track {
		name, to := service, link("/service", "name", service)
		if node != "" {
			name, to = node, ""
		}
		if tracks[name] == nil {
			tracks[name] = &track{Name: name, Link: to}
		}
		return tracks[name]
	}
	for _, s := range stays {
		if s.To <= from || service != "" && s.Service != service {
			continue
		}
		i := slices.IndexFunc(columns, func(c column) bool { return c.ID == s.Node })
		name := p.NodeName(s.Node)
		if i >= 0 {
			name = columns[i].Short
		}
		in := span{X: at(s.From), Width: fmt.Sprintf("%.2f", max(0.3, 100*float64(s.To-max(s.From, from))/float64(width))), Colour: max(i, 0) % 8,
			Text: fmt.Sprintf("%s on %s, %s to %s", s.Service, p.NodeName(s.Node), clock(time.UnixMilli(s.From)), clock(time.UnixMilli(s.To)))}
		if service == "" && s.To-max(s.From, from) > max(width/6, width*int64(len(name)+1)/barCharacters) {
			in.Label = name
		}
		on := ""
		if service != "" {
			on = name
		}
		r := find(s.Service, on)
		r.Spans, r.Text = append(r.Spans, in), r.Text+in.Text+". "
	}
	for _, w := range wrong {
		if w.At > from && (service == "" || w.Service == service) {
			on := ""
			if service != "" {
				on = p.shortNames([]string{p.NodeName(w.Node)})
			}
			r := find(w.Service, on)
			r.Faults = append(r.Faults, span{X: at(w.At), Text: w.Text})
		}
	}
	for i, c := range columns {
		if r := tracks[c.Short]; r != nil && service != "" {
			t.Rows = append(t.Rows, *r)
		}
		if service == "" && len(columns) <= 8 {
			t.Key = append(t.Key, span{Colour: i, Label: c.Short})
		}
	}
	for _, s := range p.Status.Services {
		if r := tracks[s.Name]; r != nil && service == "" && len(t.Rows) < maxTracks {
			t.Rows = append(t.Rows, *r)
		}
	}
	return t
}
