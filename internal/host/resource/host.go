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

// hardTime is the timeout for each agent's stop on a node that has lost quorum.
const hardTime = 5 * time.Second

// Host runs the groups (services) of one node on behalf of the daemon. The daemon identifies a group by
// its full name, and passes in the text of the active cluster.conf. Operations on one group are
// serialized. Any other operation cancels a status check that has not changed anything yet.
type Host struct {
	// Agents returns the agents of this node. It is called for each new version of cluster.conf.
	Agents func(ctx context.Context) (Agents, error)
	// Note receives messages for the administrator. group may be empty.
	Note func(group, text string)

	runner  *Runner
	reading sync.Mutex // held while cluster.conf is parsed; guards the fields change and noted
	change  transition
	noted   string     // the cluster.conf text whose faults were last passed to Note
	mu      sync.Mutex // guards latest and groups
	latest  *reading
	groups  map[string]*hostGroup

	settling    sync.Mutex // serializes Settle and guards the following fields
	settledText string     // cluster.conf of the last completed Settle
	settled     []string   // the services in settledText
}

// reading is one version of cluster.conf, parsed with the agents that were installed at the time.
type reading struct {
	text   string
	agents Agents
	tree   *Tree
	at     time.Time
}

// If a group needs an agent that was missing, all agents are loaded again once the cached agent list is
// this old. missingAtStart applies to a start, and missingAtCheck to a status check.
const (
	missingAtStart = 5 * time.Second
	missingAtCheck = time.Minute
)

// transition caches the old and the new resource tree, in which Compare has flagged what to stop and start.
type transition struct {
	old              string
	next             *reading
	oldTree, newTree *Tree
}

// hostGroup is the in-memory state of a group, in addition to its journal records.
type hostGroup struct {
	turn   chan struct{}      // a lock that is held during an operation on the group
	check  context.CancelFunc // cancels the running status check; nil if there is none
	yields bool               // the running check has changed nothing, so it may be canceled
	now    *reading           // the configuration that the group runs with; if nil, see Journal.text
}

// NewHost returns a Host that runs agents by calling `do`, and continues from the state in the journal j.
func NewHost(do func(ctx context.Context, c Call) error, j *Journal) *Host {
	return &Host{runner: NewRunner(do, j), groups: map[string]*hostGroup{}, Note: func(string, string) {}}
}

// Running returns the full names of the groups that may have running resources on this node.
func (h *Host) Running() []string { return h.runner.Journal.Groups() }

// Whole reports whether the journal has records for a group, and none of them shows a failed or
// interrupted start or stop.
func (h *Host) Whole(name string) bool {
	records := h.runner.Journal.Records(name)
	return len(records) > 0 && !slices.ContainsFunc(records, func(r Record) bool { return r.State == Failed })
}

// Start starts a group. It does nothing if the group is already running. After an interrupted start, or an
// interrupted or failed stop, Start resumes the group. If cluster.conf has changed since the unfinished
// operation, the leftover resources are stopped first. The error wraps cluster.ErrUnstarted if nothing was
// started.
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
			Cause: fmt.Sprintf("no agent for <%s> is installed in %s", strings.Join(p.unserved, ">, <"), AgentDir)}, cluster.ErrUnstarted)
	}
	// Refuse to start a group from which invalid elements were dropped. Otherwise a script could run
	// without its file system.
	if len(p.lacks) > 0 {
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
	if cluster.OrdersOf(ctx).InPlace { // Resume would repeat the stop that has failed
		return classify(ctx, p, h.runner.Start(ctx, p))
	}
	return classify(ctx, p, h.runner.Resume(ctx, p))
}

// Stop stops the started resources of a group, using the agents and attributes that they were started with.
// It does nothing if none is running. If `hard` is set, each agent is limited to hardTime.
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
	// Stop only resources whose start was attempted. A script may be on a file system that was never
	// mounted.
	if err := h.runner.UndoWithin(ctx, name, each); err != nil {
		return err
	}
	g.now = nil
	return h.runner.Journal.dropText(name)
}

// Convalesce restarts the non-critical subtrees of a group that were left stopped after a failure.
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

// take locks a group, and returns it with a function that unlocks it. It cancels a running status check that
// has changed nothing yet. If `hard` is set, any running check is canceled.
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

// read parses a version of cluster.conf. The latest result is cached.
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

// readFor is like Host.read, but reloads the agents if the named group lacks one and the cached result is
// older than the given duration. The agent may have been installed since the last load, or may have hung
// during that load.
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

// tree builds the resource tree that a node with these agents uses for a cluster.conf.
func (a Agents) tree(doc *conf.Document) *Tree {
	return Reader{Agents: a, Release: cluster.Release318, Strict: true}.Read(doc.Root())
}

// follow records that a group runs with the configuration r.
func (h *Host) follow(g *hostGroup, name string, r *reading) error {
	g.now = r
	return h.runner.Journal.keepText(name, r.text)
}

// follows reports whether a group runs with the configuration r.
func (h *Host) follows(g *hostGroup, name string, r *reading) bool {
	if g.now == nil && h.runner.Journal.text(name) == r.text { // an earlier daemon started the group
		g.now = r
	}
	return g.now != nil && g.now.text == r.text
}

// missing returns a resource at or below p that should be running but was never started, or nil. Independent
// subtrees are skipped unless `all` is set.
func (h *Host) missing(p *TreeNode, all bool) *TreeNode {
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
func (t *Tree) group(name string) *TreeNode { return t.named[name] }

// whole reports whether a group has all its agents, and none of its elements was dropped as invalid. It
// returns true for an unknown group.
func (t *Tree) whole(name string) bool {
	p := t.group(name)
	return p == nil || len(p.unserved)+len(p.lacks) == 0
}

// Objections returns this node's reasons to reject a new cluster.conf. The reasons name the groups that are
// running here and could not start again with the new file, for example because of a dangling reference. The
// next relocation would leave such a group stopped. The reasons also name new service addresses that belong
// to this host.
func (h *Host) Objections(ctx context.Context, next *conf.Document) (against []string) {
	h.mu.Lock()
	now := h.latest
	h.mu.Unlock()
	agents, err := h.Agents(ctx)
	if err != nil {
		return nil // the next start reports the error
	}
	tree := agents.tree(next)
	if now != nil {
		// Parse the old text again, because Compare needs a tree without earlier marks.
		if old, err := parse(agents, now.text); err == nil {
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

// lacksAgent reports whether a group has a resource for which this node has no agent.
func (t *Tree) lacksAgent(name string) bool {
	p := t.group(name)
	return p != nil && len(p.unserved) > 0
}
