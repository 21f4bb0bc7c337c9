package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/sys/wait"
)

// maxFailedChecks is the number of failed attempts after which a guard stops delaying the switchover.
const maxFailedChecks = 3

// condition is a requirement that must hold from the start of a migration until its end.
type condition struct {
	subject string                      // what is checked, for the message after a timeout
	check   func(context.Context) error // returns a storage.Unreadable error if it cannot tell
	// decisive means that the guest loses data if the condition does not hold at the switchover. The check
	// then runs once more while the guest is paused, and must succeed.
	decisive bool
}

func undecided(err error) bool {
	_, unreadable := errors.AsType[storage.Unreadable](err)
	return unreadable
}

// guard enforces the conditions of one migration. It either admits the switchover or refuses it, and that
// decision is final.
type guard struct {
	conditions []condition
	limits     limits

	mu       sync.Mutex
	admitted bool
	refused  error
}

// watch checks each condition periodically until stop is called. The returned context ends when a condition
// fails. A check that cannot tell is ignored, because admit has the last word.
func (g *guard) watch(ctx context.Context) (_ context.Context, stop func()) {
	ctx, abort := context.WithCancelCause(ctx)
	for _, c := range g.conditions {
		go func() {
			for wait.Sleep(ctx, g.limits.monitor) == nil {
				if err := c.run(ctx); err != nil && !undecided(err) && ctx.Err() == nil {
					if refusal := g.decide(err); refusal != nil {
						abort(refusal)
					}
					return
				}
			}
		}()
	}
	return ctx, func() { abort(nil) }
}

// admit returns an error if the guest must not resume on the target. The tunnel calls it after the source
// has paused the guest and flushed its disks.
func (g *guard) admit(ctx context.Context) error {
	for _, c := range g.conditions {
		if c.decisive && g.refusal() == nil {
			if err := g.confirm(ctx, c); err != nil {
				return g.decide(err)
			}
		}
	}
	return g.decide(nil)
}

// decide admits the switchover if fault is nil and refuses it otherwise, unless the decision has already been
// made. It returns the refusal, if there is one.
func (g *guard) decide(fault error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.admitted || g.refused != nil:
	case fault == nil:
		g.admitted = true
	default:
		g.refused = fmt.Errorf("aborted before the switchover: %w", fault)
	}
	return g.refused
}

// refusal returns the reason why the guest can no longer resume on the target, or nil.
func (g *guard) refusal() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refused
}

// confirm returns the first definite result of a check. It repeats a check that fails, and starts another
// beside one that is slow.
func (g *guard) confirm(ctx context.Context, c condition) error {
	ctx, cancel := withLimit(ctx, g.limits.ask)
	defer cancel()
	results := make(chan error)
	next := time.NewTimer(0)
	defer next.Stop()
	for failed := 0; ; {
		select {
		case <-next.C:
			next.Reset(g.limits.monitor)
			go func() {
				select {
				case results <- c.run(ctx):
				case <-ctx.Done():
				}
			}()
		case err := <-results:
			if failed++; !undecided(err) || failed == maxFailedChecks {
				return err
			}
			next.Reset(g.limits.again)
		case <-ctx.Done():
			return fmt.Errorf("cannot check %s: %w", c.subject, context.Cause(ctx))
		}
	}
}

// brokenSince returns an error if a decisive condition has failed after the switchover was admitted.
func (g *guard) brokenSince(ctx context.Context) error {
	ctx, cancel := withLimit(ctx, g.limits.monitor)
	defer cancel()
	for _, c := range g.conditions {
		if c.decisive {
			if err := g.confirm(ctx, c); ctx.Err() == nil && err != nil && !undecided(err) {
				return err
			}
		}
	}
	return nil
}

func (c condition) run(ctx context.Context) (err error) {
	if fault := recovered(func() { err = c.check(ctx) }); fault != nil {
		return fault
	}
	return err
}
