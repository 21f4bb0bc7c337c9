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

// State is what is known of a place on this node.
type State int

const (
	Stopped State = iota
	Started       // its agent started it, or found it running
	Failed        // to start or to stop: some of it may run
	GivenUp       // given up as not critical, until the group is stopped or Convalesce
)

// Runner carries operations out on the places of a node, in order, and keeps
// their states. Groups may be operated at the same time, each by one caller at a
// time; no two agents of one resource run at once.
type Runner struct {
	// Do runs an agent; the error says that it failed. See Program.
	Do      func(ctx context.Context, c Call) error
	Journal *Journal

	now     func() time.Time // nil: time.Now
	turns   *turns
	mu      sync.Mutex        // of the map
	watches map[string]*watch // by place
}

// turns has one for each resource, held while an agent of it runs.
type turns struct {
	mu sync.Mutex
	of map[string]chan struct{}
}

// NewRunner returns one that knows what the journal does.
func NewRunner(do func(ctx context.Context, c Call) error, j *Journal) *Runner {
	return &Runner{Do: do, Journal: j, now: time.Now, turns: &turns{of: map[string]chan struct{}{}}, watches: map[string]*watch{}}
}

// Start starts a place and then all below it, whether or not it runs. It ends
// with the first failure and undoes nothing (services, "State of a node of the
// tree; start and stop"). What is given up is passed over.
func (r *Runner) Start(ctx context.Context, p *Place) error { return r.start(ctx, p, false) }

// start does that; all: also with what is given up. What starts after the rest of its group gets its
// place in the journal all the same.
func (r *Runner) start(ctx context.Context, p *Place, all bool) error {
	err := r.startDown(ctx, p, all)
	if p.Parent != nil {
		err = errors.Join(err, r.Journal.arrange(p.Group()))
	}
	return err
}

func (r *Runner) startDown(ctx context.Context, p *Place, all bool) error {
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

// Resume starts what is missing of a group of which some runs, as after the death of a
// daemon that was starting it. What runs is left alone, but for what was started after
// something that was cut off: that is stopped first.
func (r *Runner) Resume(ctx context.Context, p *Place) error {
	records := r.Journal.Records(p.Resource.FullName())
	if i := slices.IndexFunc(records, func(r Record) bool { return r.State == Failed }); i >= 0 {
		if err := r.undo(ctx, records[i:], 0); err != nil {
			return fmt.Errorf("cannot stop leftover resources: %w", err)
		}
	}
	r.forget(p) // a subtree that Repair could not start may be whole now
	return r.startMissing(ctx, p)
}

func (r *Runner) startMissing(ctx context.Context, p *Place) error {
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

// Stop stops all below a place and then itself, whether or not it runs. It goes
// on after a failure; the error holds all of them.
func (r *Runner) Stop(ctx context.Context, p *Place) error { return r.StopWithin(ctx, p, 0) }

// StopWithin does the same, with no more than each for every agent; 0: as long as
// it may take. It is for a node that has lost its quorum: ctx would end them all.
func (r *Runner) StopWithin(ctx context.Context, p *Place, each time.Duration) error {
	var failed []error
	for _, c := range p.Ordered(Down) {
		failed = append(failed, r.StopWithin(ctx, c, each))
	}
	return errors.Join(append(failed, r.run(ctx, p.undo().within(each), p.undo()))...)
}

// Migrate has the agent of a group move it to another node.
func (r *Runner) Migrate(ctx context.Context, p *Place, target string) error {
	if p.Parent != nil || len(p.Children) > 0 || !p.Resource.can("migrate") {
		return errors.New(p.Resource.FullName() + " cannot be migrated: migration requires a top-level resource without children, and an agent that supports it")
	}
	return r.do(ctx, p, "migrate", target)
}

// do has a place's agent do something, if it lists that.
func (r *Runner) do(ctx context.Context, p *Place, name string, args ...string) error {
	a, listed := p.Resource.action(name)
	if !listed {
		a = Action{Name: name}
	}
	c := p.call(a)
	c.Args, c.Idle = args, !listed
	return r.run(ctx, c, p.undo())
}

// run runs a call between two entries in the journal. What cannot be written
// there is not started, but stopped all the same.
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
			err = errors.New(err.Error()) // a machine's: of its service something was
		}
	}
	noted := r.Journal.after(c, undo, err == nil)
	if failed, ok := errors.AsType[*AgentError](err); ok && fresh && failed.Refused {
		noted = r.Journal.put(undo, Stopped)
	}
	if c.Action == "stop" && len(r.Journal.Records(c.Group)) > 0 {
		noted = nil // more may run as far as the journal says: that is safe
	}
	return errors.Join(err, noted)
}

// shared reports whether a stop is left to others that have the same resource, as they
// would lose it too. One that its check found broken is stopped all the same, and so is
// one whose agent asks itself who is the last.
func (r *Runner) shared(c Call) bool {
	held := r.Journal.holds(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.watches[c.Place]
	return c.Action == "stop" && held && c.Type != "clusterfs" && (w == nil || w.last == nil)
}

// hold waits until no other agent of the resource runs.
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
