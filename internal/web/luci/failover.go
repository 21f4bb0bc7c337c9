package luci

import (
	"context"
	"reflect"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
	"fangnetz/internal/sys/wait"
)

// failover is a failure that has switched off guests, or the fencing of a node, and what followed.
type failover = hardstop.Event

// maxFailovers limits the banners about the past, so that a guest that keeps crashing does not fill the page.
const maxFailovers = 5

// followFailovers polls for hard stops, because a member can report one without a change of the status.
func (f *feed) followFailovers(ctx context.Context) {
	for ; ctx.Err() == nil; wait.Sleep(ctx, pulse) {
		f.readFailovers(ctx)
	}
}

// readFailovers keeps the previous list if cmand does not answer.
func (f *feed) readFailovers(ctx context.Context) {
	stops, err := f.cmand.HardStops(ctx)
	if err != nil {
		return
	}
	failovers := hardstop.Events(stops)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !reflect.DeepEqual(failovers, f.failovers) {
		f.failovers = failovers
		f.notify()
	}
}

// failoverBanner tells what has happened to a node or to its services.
func (p picture) failoverBanner(f failover) banner {
	style := hardstop.Style{Clock: clock, List: cluster.Abbreviate,
		Node: func(id cluster.NodeID) string { return p.shortNames([]string{p.NodeName(id)}) }}
	settled := failover{Cause: f.Cause}
	var starting []string
	for _, stop := range f.Stops {
		if state := p.Status.Service(stop.Service).State; stop.RestartedOn == 0 && (state == cluster.Starting || state == cluster.Recovering) {
			starting = append(starting, stop.Service)
		} else {
			settled.Stops = append(settled.Stops, stop)
		}
	}
	b := banner{Text: f.Text(style), Lines: settled.Outcomes(style), Action: f.Advice(), Link: "/history", More: "History"}
	if len(starting) > 0 {
		b.Lines = append(b.Lines, "Starting: "+cluster.Abbreviate(starting)+".")
	}
	if services := hardstop.Services(f.Stops); !f.OfHost() && len(services) == 1 {
		b.subject = services[0]
	} else if nodes := f.Nodes(); len(nodes) == 1 {
		b.subject, b.Link = nodes[0], link("/history", "node", nodes[0])
	}
	return b
}

// withFailovers adds the recent failovers. The fencing of a node that is still offline takes the place of its alarm.
func (p picture) withFailovers(all []banner, now time.Time) []banner {
	var ofHosts, ofGuests []banner
	for _, f := range p.failovers {
		node, b := p.Status.Member(f.Node()), p.failoverBanner(f)
		i := slices.IndexFunc(all, func(o banner) bool { return o.offline && o.subject == node.Name })
		replaces := i >= 0 && f.Kind == hardstop.Fenced && !p.Status.AwaitsFencing(node.ID)
		if !replaces {
			b.past = pastOf(f)
		}
		switch {
		case !f.Stops[0].IsRecent(now):
		case replaces:
			b.Bad, b.Severity, b.Action, b.Advice = true, all[i].Severity, all[i].Text, all[i].Advice
			all[i] = b
		case len(b.Lines) == 0:
		case f.OfHost():
			if f.Kind == hardstop.Fenced && node.Online {
				b.Action = "It has rejoined. " + b.Action + " Rebalance spreads the VMs again."
			}
			ofHosts = append(ofHosts, b)
		case !f.Requested:
			ofGuests = append(ofGuests, b)
		}
	}
	return slices.Concat(all, newest(ofHosts), newest(ofGuests))
}

// newest shortens a list of failovers to maxFailovers, and counts the others.
func newest(all []banner) []banner {
	if len(all) <= maxFailovers {
		return all
	}
	rest := banner{Text: "The history has " + count(len(all)-maxFailovers, "earlier failure") + " of this kind.", Link: "/history", More: "History", past: &past{}}
	for _, b := range all[maxFailovers:] {
		rest.past.add(*b.past)
	}
	return append(all[:maxFailovers], rest)
}

// toldAsHardStop reports whether the latest failure of a service belongs to a hard stop, which has a banner of its own.
func (p picture) toldAsHardStop(s *cluster.Service) bool {
	endsFailure := func(stop hardstop.Stop) bool {
		return stop.Service == s.Name && (stop.RestartedOn == 0 || s.Failure.At <= stop.RestartedAt)
	}
	return slices.ContainsFunc(p.failovers, func(f failover) bool { return !f.Requested && slices.ContainsFunc(f.Stops, endsFailure) })
}

// past sums up events that are over.
type past struct {
	at     int64    // time of the latest, in milliseconds since the epoch
	about  []string // nodes and services
	events int
}

func pastOf(f failover) *past {
	if f.OfHost() {
		return &past{at: f.At, about: f.Nodes(), events: 1}
	}
	return &past{at: f.At, about: hardstop.Services(f.Stops), events: 1}
}

func (p *past) add(o past) {
	p.at, p.events = max(p.at, o.at), p.events+o.events
	for _, name := range o.about {
		if !slices.Contains(p.about, name) {
			p.about = append(p.about, name)
		}
	}
}

// fold holds the banners of past events behind one line.
type fold struct {
	Title, About string
	Banners      []banner
}

// foldPast moves the banners of past events to Earlier.
func (v *view) foldPast() {
	var sum past
	for _, b := range v.Banners {
		if b.past != nil {
			sum.add(*b.past)
			v.Earlier.Banners = append(v.Earlier.Banners, b)
		}
	}
	v.Banners = slices.DeleteFunc(v.Banners, func(b banner) bool { return b.past != nil })
	v.Earlier.Title, v.Earlier.About = count(sum.events, "past event"), v.shortNames(sum.about)
	switch {
	case sum.at == 0:
	case sum.events == 1:
		v.Earlier.About += ", at " + v.At(sum.at)
	default:
		v.Earlier.About += "; the latest at " + v.At(sum.at)
	}
}
