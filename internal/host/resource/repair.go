package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Repair stops and starts the subtrees that a check found broken, and stops for
// good those that are given up. An error says that one to be restarted did not
// stop: then the group has failed. One that does not start fails its next check
// (services, "Independent and non-critical subtrees"). That, and what was given up
// and did not stop, is what the group survives.
func (r *Runner) Repair(ctx context.Context, found Report) (survived []error, err error) {
	for _, p := range slices.Backward(found.GiveUp) { // what was started last may use the others
		if err := r.Stop(ctx, p); err != nil {
			//lint:ignore ST1005 the original's words
			survived = append(survived, fmt.Errorf("Failed to stop subtree %s during non-critical recovery operation: %w", p.Resource.FullName(), err))
		}
		err = errors.Join(err, r.disable(p))
	}
	var failed []error
	for _, p := range slices.Backward(found.Restart) {
		failed = append(failed, r.Stop(ctx, p))
	}
	if err := errors.Join(append(failed, err)...); err != nil {
		return survived, err
	}
	for _, p := range found.Restart {
		if err := r.Start(ctx, p); err != nil {
			w := r.watch(p)
			w.last, w.unrepaired = err, true
			survived = append(survived, err)
		}
	}
	return survived, nil
}

func (r *Runner) disable(p *Place) error {
	err := r.Journal.put(r.Journal.asStarted(p.undo()), GivenUp) // one that did not stop may run
	for _, c := range p.Children {
		err = errors.Join(err, r.disable(c))
	}
	return err
}

// Partial reports whether something below a place was given up.
func (r *Runner) Partial(p *Place) bool { return len(r.givenUp(p)) > 0 }

// givenUp names the top resource of each non-critical subtree that was stopped after a failure.
func (r *Runner) givenUp(p *Place) (names []string) {
	if r.Journal.State(p) == GivenUp {
		return []string{p.Resource.FullName()}
	}
	for _, c := range p.Children {
		names = append(names, r.givenUp(c)...)
	}
	return names
}

// Convalesce starts again what was given up below a place: clusvcadm -c. What a daemon
// was cut off in starting that way is stopped first.
func (r *Runner) Convalesce(ctx context.Context, p *Place) error {
	if state := r.Journal.State(p); state == GivenUp || state == Failed && p.expendable() {
		if state == Failed {
			if err := r.Stop(ctx, p); err != nil {
				return errors.Join(err, r.disable(p))
			}
		}
		r.watch(p).restarts = nil
		if err := r.start(ctx, p, true); err != nil {
			return errors.Join(err, r.Stop(ctx, p), r.disable(p))
		}
		return nil
	}
	var failed []error
	for _, c := range p.Ordered(Up) {
		failed = append(failed, r.Convalesce(ctx, c))
	}
	return errors.Join(failed...)
}

// StopChanged stops what Compare marked in a group of the old tree.
func (r *Runner) StopChanged(ctx context.Context, p *Place) error {
	var failed []error
	for _, c := range p.toStop() {
		failed = append(failed, r.Stop(ctx, c))
	}
	return errors.Join(failed...)
}

// stopStrays stops what runs of a group and is not in its tree, or is about to be started
// there: an update that was cut off has started it.
func (r *Runner) stopStrays(ctx context.Context, group *Place) error {
	has := map[string]bool{}
	var add func(p *Place)
	add = func(p *Place) {
		if p.Change.Start && !p.Change.Reconfig {
			return
		}
		has[p.Path()] = true
		for _, c := range p.Children {
			add(c)
		}
	}
	add(group)
	strays := slices.DeleteFunc(r.Journal.Records(group.Resource.FullName()), func(r Record) bool { return has[r.Undo.Place] })
	return r.undo(ctx, strays, 0)
}

// StartChanged starts what Compare marked in a group of the new tree, or tells
// its agent of what is new. It ends with the first failure; but a subtree that is
// repaired by itself fails its next check instead. Below what was given up nothing starts.
func (r *Runner) StartChanged(ctx context.Context, p *Place) error {
	var err error
	switch {
	case r.Journal.State(p) == GivenUp:
		return nil
	case p.Change.Reconfig:
		err = r.do(ctx, p, "reconfig")
	case p.Change.Start:
		err = r.Start(ctx, p)
	}
	for _, c := range p.Ordered(Up) {
		if err == nil {
			err = r.StartChanged(ctx, c)
		}
	}
	if err != nil && p.Independent {
		w := r.watch(p)
		w.begin(p.Resource.Actions, r.now())
		w.last, err = err, nil
	}
	return err
}

// Undo stops what the journal knows of a group, the last started first, without
// any configuration. It continues after a failure.
func (r *Runner) Undo(ctx context.Context, group string) error { return r.UndoWithin(ctx, group, 0) }

// UndoWithin does the same, with no more than each for every agent; 0: as long as
// it may take.
func (r *Runner) UndoWithin(ctx context.Context, group string, each time.Duration) error {
	return r.undo(ctx, r.Journal.Records(group), each)
}

func (r *Runner) undo(ctx context.Context, records []Record, each time.Duration) error {
	var failed []error
	for i := len(records) - 1; i >= 0; i-- {
		failed = append(failed, r.run(ctx, records[i].Undo.within(each), records[i].Undo))
	}
	return errors.Join(failed...)
}
