package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// hardTime is what each agent has to stop on a node that lost its quorum.
const hardTime = 5 * time.Second

// Host runs the groups of one node for its daemon, which names them by their full
// names, and hands over the text of cluster.conf that is in force. What is asked of
// a group takes its turn; a status check gives way to all else.
type Host struct {
	// Agents returns the agents of this node. It is called for each new text.
	Agents func(ctx context.Context) (Agents, error)
	// Note gets what an administrator should see; group may be empty.
	Note func(group, text string)

	runner  *Runner
	reading sync.Mutex // held while a text is read, as all up to latest
	change  transition
	noted   string     // the text whose faults were noted last
	mu      sync.Mutex // of what follows
	latest  *reading
	groups  map[string]*hostGroup

	settling    sync.Mutex // serializes Settle and guards the following fields
	settledText string     // cluster.conf of the last completed Settle
	settled     []string   // its services
}

// reading is what a text says of resources, with the agents that there were.
type reading struct {
	text   string
	agents Agents
	tree   *Tree
	at     time.Time
}

// How long a missing agent counts as missing: all are asked again.
const (
	missingAtStart = 5 * time.Second
	missingAtCheck = time.Minute
)

// transition has the trees of two texts after Compare.
type transition struct {
	old              string
	next             *reading
	oldTree, newTree *Tree
}

// hostGroup is what is known of one, beside the journal.
type hostGroup struct {
	turn   chan struct{}      // holds one while it is operated
	check  context.CancelFunc // ends the check under way; nil: there is none
	yields bool               // that check has changed nothing so far
	now    *reading           // what it was started with; nil: see Journal.text
}

// NewHost returns one whose agents are run by do, and that knows what the journal
// does.
func NewHost(do func(ctx context.Context, c Call) error, j *Journal) *Host {
	return &Host{runner: NewRunner(do, j), groups: map[string]*hostGroup{}, Note: func(string, string) {}}
}

// Running are the full names of the groups of which something may run here.
func (h *Host) Running() []string { return h.runner.Journal.Groups() }

// Whole reports whether all of a group was started here, as far as the journal
// knows, and nothing of it failed to stop.
func (h *Host) Whole(name string) bool {
	records := h.runner.Journal.Records(name)
	return len(records) > 0 && !slices.ContainsFunc(records, func(r Record) bool { return r.State == Failed })
}

// Start starts a group. One that runs is left alone; one that was cut off in its start or
// its stop, or did not stop, is resumed, or stopped first if the text is another one. It is cluster.ErrUnstarted when nothing was begun.
func (h *Host) Start(ctx context.Context, text, name string) error {
	g, free, err := h.take(ctx, name, false)
	if err != nil {
		return fmt.Errorf("%w: %w", err, cluster.ErrUnstarted)
	}
	defer free()
	r, err := h.readFor(ctx, text, name, missingAtStart)
	if err != nil {
		return fmt.Errorf("%w: %w", err, cluster.ErrUnstarted)
	}
	p := r.tree.group(name)
	if p == nil {
		return fmt.Errorf("%s has an invalid configuration (run ccs_tool check): %w", name, cluster.ErrUnstarted)
	}
	if h.Whole(name) && h.missing(p, true) == nil {
		return nil
	}
	if len(p.unserved) > 0 {
		return fmt.Errorf("%w: %w", &AgentError{Call: Call{Resource: name, Action: "start"}, Code: notInstalled,
			Cause: fmt.Sprintf("no agent for <%s> is installed in %s", strings.Join(p.unserved, ">, <"), Folder)}, cluster.ErrUnstarted)
	}
	if len(p.lacks) > 0 { // a script would run without its disk
		return fmt.Errorf("%w: %w", &AgentError{Call: Call{Resource: name, Action: "start"}, Code: -1, Cause: p.lacks[0]}, cluster.ErrUnstarted)
	}
	if !h.follows(g, name, r) {
		if err := h.runner.UndoWithin(ctx, name, 0); err != nil {
			return fmt.Errorf("cannot stop leftover resources: %w", err)
		}
		if err := h.follow(g, name, r); err != nil {
			return fmt.Errorf("%w: %w", err, cluster.ErrUnstarted)
		}
	}
	return h.runner.Resume(ctx, p)
}

// Stop stops what was started of a group, with the agents and attributes that
// started it. One of which nothing runs is left alone. Hard gives each agent
// hardTime.
func (h *Host) Stop(ctx context.Context, name string, hard bool) error {
	g, free, err := h.take(ctx, name, hard)
	if err != nil {
		return err
	}
	defer free()
	var each time.Duration
	if hard {
		each = hardTime
	}
	if g.now != nil {
		if p := g.now.tree.group(name); p != nil && h.missing(p, true) == nil {
			if err := h.runner.StopWithin(ctx, p, each); err != nil {
				return err
			}
		}
	}
	if err := h.runner.UndoWithin(ctx, name, each); err != nil { // only what was begun: a script may lie on what was never mounted
		return err
	}
	g.now = nil
	return h.runner.Journal.dropText(name)
}

// Convalesce starts again what was given up of a group.
func (h *Host) Convalesce(ctx context.Context, text, name string) error {
	g, free, err := h.take(ctx, name, false)
	if err != nil {
		return err
	}
	defer free()
	next, err := h.readFor(ctx, text, name, missingAtStart)
	if err != nil {
		return err
	}
	if err := h.reconfigure(ctx, g, next, name); err != nil {
		return err
	}
	p := g.now.tree.group(name)
	if p == nil {
		return fmt.Errorf("%s is not in cluster.conf", name)
	}
	return h.runner.Convalesce(ctx, p)
}

// take waits for a group's turn. A check that has changed nothing gives way, and
// for a hard stop any.
func (h *Host) take(ctx context.Context, name string, hard bool) (*hostGroup, func(), error) {
	h.mu.Lock()
	g := h.groups[name]
	if g == nil {
		g = &hostGroup{turn: make(chan struct{}, 1)}
		h.groups[name] = g
	}
	if g.check != nil && (g.yields || hard) {
		g.check()
	}
	h.mu.Unlock()
	select {
	case g.turn <- struct{}{}:
		return g, func() { <-g.turn }, nil
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
}

// read returns what a text says. The latest one is remembered.
func (h *Host) read(ctx context.Context, text string) (*reading, error) {
	h.reading.Lock()
	defer h.reading.Unlock()
	h.mu.Lock()
	latest := h.latest
	h.mu.Unlock()
	if latest != nil && latest.text == text {
		return latest, nil
	}
	agents, err := h.Agents(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot load the resource agents: %w", err)
	}
	tree, err := parse(agents, text)
	if err != nil {
		return nil, err
	}
	for _, f := range tree.Faults {
		if h.noted != text {
			h.Note("", f.Message)
		}
	}
	r := &reading{text, agents, tree, h.runner.now()}
	h.mu.Lock()
	h.latest = r
	h.mu.Unlock()
	h.noted = text
	return r, nil
}

// readFor does the same for a group. An agent that it needs, and that was missing a while
// ago, is looked for again: it may have been installed, or have hung.
func (h *Host) readFor(ctx context.Context, text, name string, missing time.Duration) (*reading, error) {
	r, err := h.read(ctx, text)
	if err != nil || !r.tree.lacksAgent(name) || h.runner.now().Sub(r.at) < missing {
		return r, err
	}
	h.mu.Lock()
	if h.latest == r {
		h.latest = nil
	}
	h.mu.Unlock()
	return h.read(ctx, text)
}

func parse(agents Agents, text string) (*Tree, error) {
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return nil, err
	}
	return agents.tree(doc), nil
}

// tree is what a node runs of a cluster.conf with these agents.
func (a Agents) tree(doc *conf.Document) *Tree {
	return Reader{Agents: a, Release: cluster.Release318, Strict: true}.Read(doc.Root())
}

// follow notes that a group is run as a text says.
func (h *Host) follow(g *hostGroup, name string, r *reading) error {
	g.now = r
	return h.runner.Journal.keepText(name, r.text)
}

// follows reports whether a group is run as a text says.
func (h *Host) follows(g *hostGroup, name string, r *reading) bool {
	if g.now == nil && h.runner.Journal.text(name) == r.text { // a daemon before this one has started it
		g.now = r
	}
	return g.now != nil && g.now.text == r.text
}

// missing is a place that should run and was never started, or nil; without all those are
// passed over that are repaired by themselves.
func (h *Host) missing(p *Place, all bool) *Place {
	switch state := h.runner.Journal.State(p); {
	case state == GivenUp, p.Independent && !all:
		return nil
	case state == Stopped:
		return p
	}
	for _, c := range p.Ordered(Up) {
		if m := h.missing(c, all); m != nil {
			return m
		}
	}
	return nil
}

// group returns a group by its full name, or nil.
func (t *Tree) group(name string) *Place { return t.named[name] }

// whole reports whether all of a group can be run as it stands.
func (t *Tree) whole(name string) bool {
	p := t.group(name)
	return p == nil || len(p.unserved)+len(p.lacks) == 0
}

// Objections name the groups that run here and could not start again with a new cluster.conf:
// something in them refers to nothing. The next move would end them.
func (h *Host) Objections(ctx context.Context, next *conf.Document) (against []string) {
	h.mu.Lock()
	now := h.latest
	h.mu.Unlock()
	agents, err := h.Agents(ctx)
	if err != nil {
		return nil // a start will say so
	}
	tree := agents.tree(next)
	if now != nil {
		if old, err := parse(agents, now.text); err == nil { // Compare needs a fresh tree
			Compare(old, tree)
			against = hostAddressConflicts(ctx, old, tree)
		}
	}
	for _, name := range h.Running() {
		p, why := tree.group(name), ""
		switch {
		case p == nil, now != nil && !now.tree.whole(name):
		case len(p.lacks) > 0:
			why = p.lacks[0]
		case len(p.unserved) > 0:
			why = fmt.Sprintf("this node has no agent for <%s>, or the agent did not print its metadata in time", p.unserved[0])
		default:
			why = preflight(p)
		}
		if why != "" {
			against = append(against, fmt.Sprintf("%s is running on this node, and this change would stop it: %s", name, why))
		}
	}
	return against
}

// lacksAgent reports whether no agent here can start something of a group.
func (t *Tree) lacksAgent(name string) bool {
	p := t.group(name)
	return p != nil && len(p.unserved) > 0
}
