package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Repair restarts the subtrees in found.Restart, and stops those in found.GiveUp without restarting them
// (docs/dev/rhcs/services.md, "Independent and non-critical subtrees"). If a subtree that is to be restarted
// fails to stop, err is set and the group has failed. `survived` lists the failures that do not fail the
// group: a subtree in GiveUp that did not stop, or a subtree that did not start. A subtree that did not start
// fails its next check.
func (r *Runner) Repair(ctx context.Context, found Report) (survived []error, err error) {
	// Stop in reverse order, because later subtrees may depend on earlier ones.
	for _, p := range slices.Backward(found.GiveUp) {
		if err := r.Stop(ctx, p); err != nil {
			//lint:ignore ST1005 the message is from RHCS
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

func (r *Runner) disable(p *TreeNode) error {
	// Keep the journal entry, because a resource that failed to stop may still be running.
	err := r.Journal.put(r.Journal.asStarted(p.undo()), GivenUp)
	for _, c := range p.Children {
		err = errors.Join(err, r.disable(c))
	}
	return err
}

// Partial reports whether a non-critical subtree at or below p was left stopped after a failure.
func (r *Runner) Partial(p *TreeNode) bool { return len(r.givenUp(p)) > 0 }

// givenUp names the top resource of each non-critical subtree that was stopped after a failure.
func (r *Runner) givenUp(p *TreeNode) (names []string) {
	if r.Journal.State(p) == GivenUp {
		return []string{p.Resource.FullName()}
	}
	for _, c := range p.Children {
		names = append(names, r.givenUp(c)...)
	}
	return names
}

// Convalesce restarts the non-critical subtrees below p that were left stopped, for clusvcadm -c. If an
// earlier Convalesce was interrupted while it was starting a subtree, that subtree is stopped first.
func (r *Runner) Convalesce(ctx context.Context, p *TreeNode) error {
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

// StopChanged stops the resources of a group that a configuration update removes or restarts. p belongs to
// the old tree, in which Compare has marked them.
func (r *Runner) StopChanged(ctx context.Context, p *TreeNode) error {
	var failed []error
	for _, c := range p.toStop() {
		failed = append(failed, r.Stop(ctx, c))
	}
	return errors.Join(failed...)
}

// stopStrays stops the running resources of a group that are not in its new tree, or that are about to be
// started. They are left over from an interrupted update.
func (r *Runner) stopStrays(ctx context.Context, group *TreeNode) error {
	has := map[string]bool{}
	var add func(p *TreeNode)
	add = func(p *TreeNode) {
		if p.Change.Start && !p.Change.Reconfig {
			return
		}
		has[p.Path()] = true
		for _, c := range p.Children {
			add(c)
		}
	}
	add(group)
	strays := slices.DeleteFunc(r.Journal.Records(group.Resource.FullName()), func(r Record) bool { return has[r.Undo.Path] })
	return r.undo(ctx, strays, 0)
}

// StartChanged starts or reconfigures the resources of a group that a configuration update adds or changes.
// p belongs to the new tree, in which Compare has marked them. It returns at the first failure, except that a
// failure in an independent subtree is left for that subtree's next check to report. Non-critical subtrees
// that were left stopped after a failure are skipped.
func (r *Runner) StartChanged(ctx context.Context, p *TreeNode) error {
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

// Undo stops the resources that the journal lists for a group, in reverse start order. It needs no
// configuration, and continues after a failure.
func (r *Runner) Undo(ctx context.Context, group string) error { return r.UndoWithin(ctx, group, 0) }

// UndoWithin is like Undo, but the last argument is a time limit for every agent call. 0 means the usual
// time limits.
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
