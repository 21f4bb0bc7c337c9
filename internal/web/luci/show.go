package luci

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
)

// row is a service in a table.
type row struct {
	cluster.Service
	Label     string // the state, or "unknown"
	Node      string // the owner, or else the last owner
	Runs      bool   // true if the field Node is the current owner
	Class     string // CSS class: good, busy, off or bad
	Migration *cluster.Migration
	Waits     string // the node that must be fenced before the service can start, if any
	Since     int64  // when the service entered its state on this node, in Unix seconds
}

// rows returns a row for each service that passes the given filter.
func (p picture) rows(want func(cluster.Service) bool) []row {
	var all []row
	for _, s := range p.Status.Services {
		if !want(s) {
			continue
		}
		r := row{Service: s, Label: s.State.String(), Node: p.NodeName(s.Owner), Runs: s.Owner != 0, Class: "busy", Migration: p.migration(s.Name), Waits: p.waitsFor(s), Since: p.since(s)}
		if !r.Runs {
			r.Node = p.NodeName(s.LastOwner)
		}
		switch s.State {
		case cluster.Started:
			if r.Class = "good"; s.Unready {
				r.Class = "busy"
			}
		case cluster.Stopped, cluster.Disabled:
			r.Class = "off"
		case cluster.Failed:
			r.Class = "bad"
		}
		outOfService := s.Incident != nil && !p.stopping && (s.Incident.Kind == cluster.IncidentDown || s.Incident.Kind == cluster.IncidentImpaired)
		if len(s.DuplicateOn) > 1 || outOfService {
			r.Class = "bad"
		}
		if p.Blind || s.State == cluster.Uninitialized && !p.Status.Quorate {
			r = row{Service: cluster.Service{Name: s.Name, State: cluster.Uninitialized, VMs: s.VMs, Size: s.Size}, Label: unknown, Node: r.Node, Class: "off"}
		}
		all = append(all, r)
	}
	return all
}

// unknown stands for a state that luci cannot know.
const unknown = "unknown"

// GuestNote returns what the RHCS state does not show about a guest, or "".
func (r row) GuestNote() string {
	switch {
	case len(r.WaitsFor) > 0:
		return "waits for " + strings.Join(r.WaitsFor, ", ")
	case r.Suspended:
		return "paused"
	case r.Agent == cluster.AgentSilent:
		return "guest agent " + r.Agent.Describe()
	case r.Booting:
		return "not ready yet"
	case r.Unready:
		return "not ready"
	case r.State == cluster.Started && r.Incident != nil:
		return "but " + string(r.Incident.Kind)
	}
	return ""
}

// status shows the start page: where the services run, and any problems.
func (q *request) status() error {
	p, _ := q.site.feed.now(q.Context())
	b := p.board(q.FormValue("filter"), func() map[string][]cluster.Candidate { return q.site.feed.suits(q.Context()) })
	if !b.Cells && b.Filter == "" {
		var err error
		if b.List, err = q.site.feed.drawn.draw(b); err != nil {
			return err
		}
	}
	return q.show("status", "Status", true, p, b)
}

// service shows one service, the reason for its placement, and the available actions.
func (q *request) service() error {
	p := q.site.feed.withUsage(q.Context())
	s, err := p.find(q.FormValue("name"))
	if err != nil {
		return err
	}
	all, err := q.past()
	own := slices.DeleteFunc(slices.Clone(all), func(e cluster.Entry) bool { return e.Service != s.Name && !isGap(e) })
	p.arrivals = p.arrivals.with(own)
	r := p.rows(func(o cluster.Service) bool { return o.Name == s.Name })[0]
	found := q.parts(r)
	return q.show("service", s.Name, true, p, struct {
		row
		Parts       parts
		Verbs       offers
		LiveConsole bool // the VM has a display, and the user may open the console page
		Verdicts    []verdict
		Past        []cluster.Entry
		Line        timeLine
		Silent      bool   // the history is unavailable
		Why         string // reason for the current placement
		ElementPath string // path of the service's element in cluster.conf
	}{r, found, offered(r.Service), r.IsVM() && !found.NoDisplay && q.offersConsole(), view{}.Verdicts(q.site.feed.suits(q.Context())[s.Name]),
		latest(own, 10), p.timeLine(all, s.Name, q.site.now()), err != nil, p.why(own), serviceAt(s.Name)})
}

// serviceAt returns the path of a service's element in cluster.conf, such as rm/vm=web for vm:web.
func serviceAt(full string) string {
	tag, name, _ := strings.Cut(full, ":")
	return "rm/" + tag + "=" + url.PathEscape(name)
}

// waitsFor returns the node that must be fenced before a service can start elsewhere, or "".
func (p picture) waitsFor(s cluster.Service) string {
	if s.Owner != 0 || s.State == cluster.Disabled || !p.Status.AwaitsFencing(s.LastOwner) {
		return ""
	}
	return p.NodeName(s.LastOwner)
}

// node shows one node, its services, and actions such as drain.
func (q *request) node() error {
	p := q.site.feed.withUsage(q.Context())
	m, err := p.member(q.FormValue("name"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(q.Context(), statusTimeout)
	defer cancel()
	votes, err := q.site.feed.cmand.Membership(ctx)
	var voter cluster.Voter
	if i := slices.IndexFunc(votes.Nodes, func(v cluster.Voter) bool { return v.ID == m.ID }); i >= 0 {
		voter = votes.Nodes[i]
	}
	columns := p.columns()
	gone := url.Values{"asked": {"1"}}
	for _, c := range columns {
		if c.Online != (c.ID == m.ID) {
			gone.Add("up", c.Name)
		}
	}
	past, _ := q.past()
	p.arrivals = p.arrivals.with(past)
	return q.show("node", m.Name, true, p, struct {
		column
		Voter       cluster.Voter
		Silent      bool // the votes are unavailable
		Services    []row
		Waiting     []row // services that wait for this node to be fenced
		Past        []cluster.Entry
		IfGone      string // URL that simulates this node going down, or coming up if it is offline
		ElementPath string // path of the node's element in cluster.conf
		OldCode     oldCode
		Loss        loss
	}{columns[slices.IndexFunc(columns, func(c column) bool { return c.ID == m.ID })], voter, err != nil, p.rows(func(s cluster.Service) bool { return s.Owner == m.ID }),
		p.rows(func(s cluster.Service) bool { return s.LastOwner == m.ID && p.waitsFor(s) != "" }),
		latest(slices.DeleteFunc(past, func(e cluster.Entry) bool { return e.From != m.ID && e.To != m.ID && !isGap(e) }), 10), "/whatif?" + gone.Encode(), "clusternodes/clusternode=" + url.PathEscape(m.Name),
		q.oldCodeOn(m.Name), q.lossOf(p, m)})
}

// past returns the history with its gaps, oldest first.
func (q *request) past() ([]cluster.Entry, error) {
	ctx, cancel := context.WithTimeout(q.Context(), statusTimeout)
	defer cancel()
	past, err := q.site.feed.cmand.History(ctx, "")
	if err != nil {
		return nil, err
	}
	votes, err := q.site.feed.cmand.Membership(ctx)
	return withGaps(past, votes), err
}

// latest returns the last n entries, newest first.
func latest(past []cluster.Entry, n int) []cluster.Entry {
	past = slices.CompactFunc(slices.Clone(past), func(a, b cluster.Entry) bool { return isGap(a) && isGap(b) })
	past = past[max(0, len(past)-n):]
	slices.Reverse(past)
	return past
}

// historyLength is the maximum number of entries on the history page.
const historyLength = 500

// history shows the history of one service, one node or the whole cluster.
func (q *request) history() error {
	p, _ := q.site.feed.now(q.Context())
	service, node := q.FormValue("service"), q.FormValue("node")
	var id cluster.NodeID
	if node != "" {
		m, err := p.member(node)
		if err != nil {
			return err
		}
		id = m.ID
	}
	past, err := q.past()
	if err != nil {
		return problem{http.StatusBadGateway, explain(err)}
	}
	entries := slices.DeleteFunc(slices.Clone(past), func(e cluster.Entry) bool {
		ofOthers := service != "" && e.Service != service || id != 0 && e.From != id && e.To != id
		return ofOthers && !isGap(e)
	})
	entries = latest(entries, historyLength)
	return q.show("history", "History", false, p, struct {
		Service, Node string
		Past          []cluster.Entry
		Full          bool // the limit was reached, so there may be more entries
		Line          timeLine
	}{service, node, entries, len(entries) == historyLength, p.timeLine(past, service, q.site.now())})
}

// tasks shows the tasks that the user has started in this session.
func (q *request) tasks() error {
	p, _ := q.site.feed.now(q.Context())
	return q.show("tasks", "Tasks", true, p, nil)
}

// fencing shows the nodes that wait to be fenced, and the past fence attempts.
func (q *request) fencing() error {
	p, _ := q.site.feed.now(q.Context())
	past, err := q.past()
	losses := map[cluster.NodeID]loss{}
	for _, f := range p.Status.Fencing {
		losses[f.Node] = q.lossOf(p, p.Status.Member(f.Node))
	}
	return q.show("fencing", "Fencing", true, p, struct {
		Past   []cluster.Entry
		Silent bool
		Losses map[cluster.NodeID]loss
	}{latest(slices.DeleteFunc(past, func(e cluster.Entry) bool { return e.What != cluster.EntryFence && !isGap(e) }), 50), err != nil, losses})
}

// At formats a Unix time in milliseconds, such as the end of a fence attempt.
func (p picture) At(ms int64) string { return clock(time.UnixMilli(ms)) }

// LastResponse returns the time of cmand's last response.
func (p picture) LastResponse() time.Time { return p.received }

// Way describes the nodes of a history entry, such as "from node1 to node2".
func (p picture) Way(e cluster.Entry) string {
	switch {
	case e.What == cluster.EntryFence && e.From != 0:
		return p.target(e) + ", from " + p.NodeName(e.From)
	case e.Service == "" && e.To != 0: // the entry is about a node
		return p.target(e)
	case e.From != 0 && e.To != 0 && e.From != e.To:
		return "from " + p.NodeName(e.From) + " to " + p.NodeName(e.To)
	case e.From != 0 || e.To != 0:
		return "on " + p.NodeName(max(e.From, e.To))
	}
	return ""
}

// Verdicts describes, for each candidate node, whether it is eligible and why.
func (v view) Verdicts(all []cluster.Candidate) (said []verdict) {
	for _, c := range all {
		said = append(said, verdictOf(c))
	}
	return said
}

// table is the data for the history table template.
type table struct {
	picture
	Past []cluster.Entry
}

// Entries returns the data for a table of history entries.
func (v view) Entries(past []cluster.Entry) table { return table{v.picture, past} }
