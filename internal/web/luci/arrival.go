package luci

import (
	"context"
	"maps"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// arrivals holds when each service last moved to a node, in Unix seconds. A live migration is no transition in the
// sense of RHCS, so the status does not have that time.
type arrivals map[placed]int64

type placed struct {
	service string
	node    cluster.NodeID
}

// with returns a copy of a that includes the moves in a history.
func (a arrivals) with(past []cluster.Entry) arrivals {
	next := arrivals{}
	maps.Copy(next, a)
	for _, e := range past {
		moved := e.From != 0 && e.To != 0 && e.From != e.To && e.Result == cluster.Success
		if at := (placed{e.Service, e.To}); moved && e.Service != "" && !changedNothing(e) {
			next[at] = max(next[at], e.Ended/1000)
		}
	}
	return next
}

// since returns when a service entered its state on its current node, in Unix seconds.
func (a arrivals) since(s cluster.Service) int64 {
	return max(s.LastTransition, a[placed{s.Name, s.Owner}])
}

// since is arrivals.since, but dates a service that was lost with its node from that loss.
func (p *picture) since(s cluster.Service) int64 {
	at := p.arrivals.since(s)
	if s.Owner != 0 || s.Incident == nil {
		return at
	}
	for _, f := range p.Status.Fencing {
		if f.Node == s.LastOwner {
			at = max(at, f.Since)
		}
	}
	for _, f := range p.failovers {
		if f.OfHost() && f.Node() == s.LastOwner {
			at = max(at, f.At/1000)
		}
	}
	return at
}

// mayHaveMoved reports whether a service may have arrived on a node between two events.
func mayHaveMoved(before, after wire.Event) bool {
	same := func(a, b cluster.Service) bool { return a.Owner == b.Owner && a.State == b.State }
	fenced := len(before.Status.Fencing) != len(after.Status.Fencing)
	return fenced || len(before.Migrations) != len(after.Migrations) || !slices.EqualFunc(before.Status.Services, after.Status.Services, same)
}

// followArrivals reads the history after services have moved, so that the Status page does not have to.
func (f *feed) followArrivals(ctx context.Context) {
	for {
		select {
		case <-f.moved:
		case <-ctx.Done():
			return
		}
		past, err := f.cmand.History(ctx, "")
		if err != nil {
			wait.Wake(f.moved)
			wait.Sleep(ctx, pulse)
			continue
		}
		f.readFailovers(ctx)
		f.mu.Lock()
		if next := f.arrivals.with(past); !maps.Equal(next, f.arrivals) {
			f.arrivals = next
			f.notify()
		}
		f.mu.Unlock()
		wait.Sleep(ctx, statusTimeout)
	}
}
