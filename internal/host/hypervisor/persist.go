package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
)

// retryCall runs a libvirt call that changes a VM. If libvirtd does not reply, the call is retried until ctx
// ends.
//
// `goal` checks the VM's state, before the first attempt and periodically afterwards. Its argument `made` is
// true once an attempt has succeeded. `goal` returns true if nothing is left to do, an error of type
// `unanswered` if the state is unknown, and any other error if retrying is pointless.
//
// Another attempt is made only after the previous one has returned an error of type `unanswered` or `busy`,
// and the VM's state has been checked again. Once the goal is reached, an attempt in progress gets a short
// time to return.
//
// If the returned channel is not nil, an attempt was abandoned and may still take effect. The channel
// receives that attempt's result.
func retryCall(ctx context.Context, c *conn, goal func(made bool) (bool, error), call func(context.Context, *link) error) (pending <-chan answer[struct{}], err error) {
	tick := time.NewTicker(c.limits.again)
	defer tick.Stop()
	var made bool
	var received time.Time // when libvirtd answered last
	var since time.Time    // when the goal was reached; zero while it is not reached
	var last error
	for {
		reached, err := goal(made)
		switch {
		case reached && (pending == nil || !since.IsZero() && time.Since(since) > c.limits.ask):
			return pending, nil
		case reached && since.IsZero():
			since = time.Now() // give the pending call a short time to return
		case reached:
		case err == nil:
			since = time.Time{}
			received, last = time.Now(), nil
			if pending == nil && !made {
				pending, last = begin(ctx, c, func(ctx context.Context, l *link) (struct{}, error) { return struct{}{}, call(ctx, l) })
			}
		case !isUnanswered(err):
			return pending, err
		case ctx.Err() == nil || last == nil && time.Since(received) > 2*c.limits.again:
			// Keep this error, unless it was caused only by the end of ctx.
			last = err
		}
		select {
		case a := <-pending:
			pending, made = nil, a.err == nil
			if made || !since.IsZero() {
				continue
			}
			if !isUnanswered(a.err) && !isBusy(a.err) && ctx.Err() == nil {
				return nil, a.err
			}
			last = a.err
		case <-ctx.Done():
		case <-tick.C:
			continue
		}
		select {
		case <-ctx.Done():
			if !since.IsZero() {
				return pending, nil
			}
			if pending != nil && last == nil {
				last = errors.New("the request to libvirtd is still pending")
			}
			return pending, timeoutCause(ctx, last)
		case <-tick.C:
		}
	}
}

// timeoutCause returns the error for an operation whose context has ended. `last` is the most recent error
// from libvirtd, or nil.
func timeoutCause(ctx context.Context, last error) error {
	why := context.Cause(ctx)
	if last == nil || errors.Is(why, context.Canceled) {
		return why
	}
	return fmt.Errorf("%w: %w", why, last)
}

// retryQuery calls the given function until libvirtd replies or ctx ends. `again` is the interval between
// calls.
func retryQuery[T any](ctx context.Context, again time.Duration, ask func() (T, error)) (T, error) {
	tick := time.NewTicker(again)
	defer tick.Stop()
	var last error
	for {
		v, err := ask()
		if err == nil || !isUnanswered(err) && ctx.Err() == nil {
			return v, err
		}
		if last == nil || ctx.Err() == nil { // prefer an earlier error to one caused by ctx ending
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return v, timeoutCause(ctx, last)
		}
	}
}

// cleanupContext returns a context for cleanup that must run even after ctx has ended. The new context
// ends shortly after ctx, so that a caller that has canceled is not kept waiting.
func (h *Host) cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		grace := h.limits.leave
		if errors.Is(context.Cause(ctx), cluster.ErrMigrationAborted) {
			// Wait longer, because closing the tunnel during a switchover would leave the outcome uncertain.
			grace = h.limits.resolve
		}
		time.AfterFunc(grace, func() { cancel(context.Cause(ctx)) })
	})
	return out, func() {
		stop()
		cancel(nil)
	}
}

// withLimit returns a context that times out after limit, with a cause that states the limit.
func withLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, timedOut(limit))
}

func timedOut(limit time.Duration) error {
	return fmt.Errorf("timed out after %v", limit.Round(time.Millisecond))
}
