package luci

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// fate is the state of a service before and after a simulation.
type fate struct{ Name, Now, Then string }

// Moved reports whether the service's state or node has changed.
func (f fate) Moved() bool { return f.Now != f.Then }

// whatIf simulates what the cluster would do if a different set of nodes were up. It runs the real decision
// logic in this process.
func (q *request) whatIf() error {
	if q.session.may(q.Context(), q.site.now()) < wire.Operate {
		return problem{http.StatusForbidden, "You have read-only access. To run simulations, join the group cluster and log in again."}
	}
	ctx, cancel := context.WithTimeout(q.Context(), pulse)
	defer cancel()
	outline, err := q.site.feed.cmand.Outline(ctx)
	if err != nil {
		return err
	}
	p, _ := q.site.feed.now(q.Context())
	asked := q.FormValue("asked") != "" // FormValue parses the form, which q.Form below relies on
	page := struct {
		Up     []string // the nodes that are selected as up
		Asked  bool
		Steps  []string
		Fates  []fate
		Quorum bool
	}{Up: q.Form["up"], Asked: asked}
	if !page.Asked {
		for _, m := range p.Status.Members {
			if m.Online {
				page.Up = append(page.Up, m.Name)
			}
		}
		return q.show("whatif", "What if", false, p, page)
	}
	select {
	case q.site.playing <- struct{}{}:
		defer func() { <-q.site.playing }()
	case <-q.Context().Done():
		return q.Context().Err()
	}
	st, steps, err := play(outline, p.Status, page.Up)
	if err != nil {
		return problem{http.StatusConflict, "Cannot run the simulation: " + err.Error()}
	}
	page.Steps, page.Quorum = steps, st.Quorate
	then := picture{}
	then.Status = st
	for _, s := range p.Status.Services {
		after, err := then.find(s.Name)
		if err != nil { // the service is not in the simulated configuration
			continue
		}
		page.Fates = append(page.Fates, fate{s.Name, p.where(s), then.where(after)})
	}
	return q.show("whatif", "What if", false, p, page)
}

// where describes a service's state and owner.
func (p picture) where(s cluster.Service) string {
	if s.Owner == 0 {
		return s.State.String()
	}
	return s.State.String() + " on " + p.NodeName(s.Owner)
}

// formatEntry formats a history entry as a single line.
func (p picture) formatEntry(e cluster.Entry) string {
	line := strings.Join(strings.Fields(string(e.What)+" "+e.Service+" "+p.Way(e)), " ")
	if e.Result != cluster.Success {
		line += ": " + e.Result.String()
	}
	if e.Reason != "" {
		line += ": " + e.Reason
	}
	return line
}

// standingOrders returns the simulator commands that lock the cluster (clusvcadm -l) and drain nodes, to
// match st.
func standingOrders(st cluster.Status) (orders []scenario.Command) {
	if st.Manager.Locked {
		orders = append(orders, scenario.Command{Verb: string(cluster.Lock)})
	}
	for _, m := range st.Members {
		if m.Drained && m.Configured {
			orders = append(orders, scenario.Command{Verb: string(cluster.Drain), Args: []string{m.Name}})
		}
	}
	return orders
}

// play simulates the cluster, starting from the given status. It starts and stops nodes until exactly those
// listed in `up` are online. play returns the resulting status, and the steps taken with their reasons.
func play(config string, now cluster.Status, up []string) (cluster.Status, []string, error) {
	w, err := scenario.New(config)
	if err != nil {
		return cluster.Status{}, nil, err
	}
	w.Auto = true
	do := func(verb string, args ...string) {
		if err == nil {
			_, err = w.Do(scenario.Command{Verb: verb, Args: args}, "")
		}
	}
	if d := now.Device; d != nil && !d.Voting && w.Status().Device != nil {
		do("device-down")
	}
	var come, gone []string
	p := picture{}
	p.Status = now
	for _, m := range now.Members {
		if m.QuorumDevice || !m.Configured {
			continue
		}
		state, marked := "offline", slices.Contains(up, m.Name)
		if m.Online {
			state = "online"
		}
		do("node", m.Name, state)
		if marked && !m.Online {
			come = append(come, m.Name)
		} else if !marked && m.Online {
			gone = append(gone, m.Name)
		}
	}
	for _, s := range now.Services {
		record := []string{s.Name, s.State.String()}
		if s.Owner != 0 {
			record = append(record, "on", p.NodeName(s.Owner))
		}
		if s.LastOwner != 0 {
			record = append(record, "last", p.NodeName(s.LastOwner))
		}
		if s.Flags&cluster.Frozen != 0 {
			record = append(record, "frozen")
		}
		// Without the option "changed", the service would count as never started, and autostart would apply.
		record = append(record, "restarts", fmt.Sprint(s.Restarts), "changed", fmt.Sprint(s.LastTransition))
		do("service", record...)
	}
	w.UseSizes(now)
	for _, order := range standingOrders(now) {
		do(order.Verb, order.Args...)
	}
	var steps []string
	for _, step := range []struct {
		verb  string
		nodes []string
	}{{"up", come}, {"down", gone}} {
		if len(step.nodes) == 0 {
			continue
		}
		do(step.verb, step.nodes...)
		if err != nil {
			break
		}
		for _, a := range w.Actions() {
			if stop, ok := a.(rgmanager.Stop); ok && stop.Hard {
				steps = append(steps, w.Line(a))
			}
			if h, ok := a.(rgmanager.History); ok {
				steps = append(steps, p.formatEntry(h.Entry))
			}
		}
	}
	if err != nil {
		return cluster.Status{}, nil, err
	}
	return w.Manager().Status(0), steps, nil
}
