package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
)

// State is the state on this node of a TreeNode, which is a resource at its position in a resource tree.
type State int

const (
	Stopped State = iota
	Started       // the agent started the TreeNode, or found it running
	Failed        // a start or stop failed or is unfinished; the TreeNode may be partly running
	GivenUp       // non-critical and left stopped after a failure, until Convalesce or the group's stop
)

// Runner starts, checks and stops the TreeNodes on a node in the right order, and tracks their states.
// Different groups (top-level resources, such as a <service>) may be used concurrently, but each by only
// one caller at a time. Two agents never run for the same resource at the same time.
type Runner struct {
	// Do runs an agent, and returns an error if the agent fails. See Program.
	Do      func(ctx context.Context, c Call) error
	Journal *Journal

	now     func() time.Time // time.Now except in tests
	turns   *turns
	mu      sync.Mutex        // guards watches
	watches map[string]*watch // keyed by TreeNode.Path
}

// turns holds a lock for each resource. The lock is held while an agent runs for that resource.
type turns struct {
	mu sync.Mutex
	of map[string]chan struct{}
}

// NewRunner returns a Runner that runs agents by calling `do`, and continues from the state in the journal j.
func NewRunner(do func(ctx context.Context, c Call) error, j *Journal) *Runner {
	return &Runner{Do: do, Journal: j, now: time.Now, turns: &turns{of: map[string]chan struct{}{}}, watches: map[string]*watch{}}
}

// Start starts a TreeNode and then its descendants, even if they are already running. It returns at the
// first failure, and rolls nothing back (docs/dev/rhcs/services.md, "State of a node of the tree; start and stop").
// Subtrees in the state GivenUp are skipped.
func (r *Runner) Start(ctx context.Context, p *TreeNode) error { return r.start(ctx, p, false) }

// start implements Start. If `all` is set, subtrees in the state GivenUp are started too. After starting a
// subtree, it sorts the group's journal records into tree order, because stops may use their reverse order.
func (r *Runner) start(ctx context.Context, p *TreeNode, all bool) error {
	err := r.startDown(ctx, p, all)
	if p.Parent != nil {
		err = errors.Join(err, r.Journal.arrange(p.Group()))
	}
	return err
}

func (r *Runner) startDown(ctx context.Context, p *TreeNode, all bool) error {
	if !all && r.Journal.State(p) == GivenUp {
		return nil
	}
	if p.Parent == nil {
		r.forget(p)
	}
	if err := r.do(ctx, p, "start"); err != nil {
		return err
	}
	r.watch(p).begin(p.Resource.Actions, r.now())
	for _, c := range p.Ordered(Up) {
		if err := r.startDown(ctx, c, all); err != nil {
			return err
		}
	}
	return nil
}

// Resume starts the missing TreeNodes of a partly started group, for example after the daemon died during
// the start. Running TreeNodes are not touched, with one exception: the first Failed TreeNode and all TreeNodes
// started after it are stopped first.
func (r *Runner) Resume(ctx context.Context, p *TreeNode) error {
	records := r.Journal.Records(p.Resource.FullName())
	if i := slices.IndexFunc(records, func(r Record) bool { return r.State == Failed }); i >= 0 {
		if err := r.undo(ctx, records[i:], 0); err != nil {
			return fmt.Errorf("cannot stop leftover resources: %w", err)
		}
	}
	// Clear the check history, because a subtree that Repair could not start may start successfully here.
	r.forget(p)
	return r.startMissing(ctx, p)
}

func (r *Runner) startMissing(ctx context.Context, p *TreeNode) error {
	switch r.Journal.State(p) {
	case GivenUp:
		return nil
	case Stopped:
		return r.Start(ctx, p)
	}
	for _, c := range p.Ordered(Up) {
		if err := r.startMissing(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// Stop stops the descendants of a TreeNode and then the TreeNode itself, even if they are not running. It
// continues after a failure, and returns all errors joined.
func (r *Runner) Stop(ctx context.Context, p *TreeNode) error { return r.StopWithin(ctx, p, 0) }

// StopWithin is like Stop, but `each` is a time limit for every agent call. 0 means the usual
// time limits. StopWithin is meant for a node that has lost quorum. A deadline on ctx would not work,
// because one slow agent would abort all remaining stops.
func (r *Runner) StopWithin(ctx context.Context, p *TreeNode, each time.Duration) error {
	var failed []error
	for _, c := range p.Ordered(Down) {
		failed = append(failed, r.StopWithin(ctx, c, each))
	}
	return errors.Join(append(failed, r.run(ctx, p.undo().within(each), p.undo()))...)
}

// Migrate runs the migrate action of a group's agent, to move the group to the node target.
func (r *Runner) Migrate(ctx context.Context, p *TreeNode, target string) error {
	if p.Parent != nil || len(p.Children) > 0 || !p.Resource.can("migrate") {
		return errors.New(p.Resource.FullName() + " cannot be migrated: migration requires a top-level resource without children, and an agent that supports it")
	}
	return r.do(ctx, p, "migrate", target)
}

// do runs an action for a TreeNode. An action that the agent does not list succeeds without running the
// agent.
func (r *Runner) do(ctx context.Context, p *TreeNode, name string, args ...string) error {
	a, listed := p.Resource.action(name)
	if !listed {
		a = Action{Name: name}
	}
	c := p.call(a)
	c.Args, c.Idle = args, !listed
	return r.run(ctx, c, p.undo())
}

// run performs the agent invocation c, and updates the journal before and after it. `undo` is the invocation
// that stops the same TreeNode. If the journal cannot be written, a start is refused, but a stop still runs.
func (r *Runner) run(ctx context.Context, c, undo Call) error {
	free, err := r.hold(ctx, c.Resource)
	if err != nil {
		return err
	}
	defer free()
	if c.Action == "stop" {
		c, undo = r.Journal.asStarted(c), r.Journal.asStarted(undo)
	}
	c.Others = len(r.Journal.others(c))
	fresh := c.Action == "start" && !r.Journal.knows(c)
	if err := r.Journal.before(c, undo); err != nil && c.Action != "stop" {
		return err
	}
	if !c.Idle && !r.shared(c) {
		if err = r.Do(ctx, c); errors.Is(err, cluster.ErrUnstarted) {
			// Remove ErrUnstarted from the error chain. A vm resource returns it to say that the VM was not
			// started, but the caller would conclude that no part of the service was started.
			err = errors.New(err.Error())
		}
	}
	noted := r.Journal.after(c, undo, err == nil)
	if failed, ok := errors.AsType[*AgentError](err); ok && fresh && failed.Refused {
		noted = r.Journal.put(undo, Stopped)
	}
	if c.Action == "stop" && len(r.Journal.Records(c.Group)) > 0 {
		// Ignore a failed journal write. A stale journal only overstates what is running, which is safe.
		noted = nil
	}
	return errors.Join(err, noted)
}

// shared reports whether a stop must be skipped because another TreeNode still uses the same resource. A
// resource that failed its status check is stopped anyway. So is a clusterfs, whose agent checks for
// other users itself.
func (r *Runner) shared(c Call) bool {
	held := r.Journal.holds(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[c.Path]
	return c.Action == "stop" && held && c.Type != "clusterfs" && (w == nil || w.last == nil)
}

// hold waits until no other agent runs for the resource, and locks it. The returned function releases the
// lock.
func (r *Runner) hold(ctx context.Context, resource string) (free func(), err error) {
	r.turns.mu.Lock()
	turn := r.turns.of[resource]
	if turn == nil {
		turn = make(chan struct{}, 1)
		r.turns.of[resource] = turn
	}
	r.turns.mu.Unlock()
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
