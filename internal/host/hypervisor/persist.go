package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
)

// retryCall has libvirtd do something that changes a machine, and asks it again
// for as long as ctx lives when it does not answer.
//
// goal looks at the machine, before the first call and from then on. It returns true when
// there is nothing left to do, an unanswered when libvirtd cannot tell, and any other
// error when it is useless to try again; made says that a call has succeeded. call is
// repeated only when the one before has returned without an answer, and goal has looked
// since. Once the goal is reached, a call under way has a short time to end.
//
// pending is a call that was left behind, and may still take effect.
func retryCall(ctx context.Context, c *conn, goal func(made bool) (bool, error), call func(context.Context, *link) error) (pending <-chan answer[struct{}], err error) {
	tick := time.NewTicker(c.limits.again)
	defer tick.Stop()
	var made bool
	var heard time.Time // when libvirtd answered last
	var since time.Time // when the goal was reached; zero: it is not
	var last error
	for {
		reached, err := goal(made)
		switch {
		case reached && (pending == nil || !since.IsZero() && time.Since(since) > c.limits.ask):
			return pending, nil
		case reached && since.IsZero():
			since = time.Now() // the call should return soon
		case reached:
		case err == nil:
			since = time.Time{}
			heard, last = time.Now(), nil
			if pending == nil && !made {
				pending, last = begin(ctx, c, func(ctx context.Context, l *link) (struct{}, error) { return struct{}{}, call(ctx, l) })
			}
		case !isUnanswered(err):
			return pending, err
		case ctx.Err() == nil || last == nil && time.Since(heard) > 2*c.limits.again: // else it had no time to answer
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

// timeoutCause is the error of an operation whose time is over; last: what libvirtd
// said last, or nil.
func timeoutCause(ctx context.Context, last error) error {
	why := context.Cause(ctx)
	if last == nil || errors.Is(ctx.Err(), context.Canceled) {
		return why
	}
	return fmt.Errorf("%w: %w", why, last)
}

// retryQuery asks until libvirtd answers, for as long as ctx lives.
func retryQuery[T any](ctx context.Context, again time.Duration, ask func() (T, error)) (T, error) {
	tick := time.NewTicker(again)
	defer tick.Stop()
	var last error
	for {
		v, err := ask()
		if err == nil || !isUnanswered(err) && ctx.Err() == nil {
			return v, err
		}
		if last == nil || ctx.Err() == nil { // else it had no time to answer
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return v, timeoutCause(ctx, last)
		}
	}
}

// cleanupContext is a context for what must be done even when ctx has ended. It
// ends shortly after that: the caller has given up, and is not to be kept
// waiting.
func (h *Host) cleanupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		grace := h.limits.leave
		if errors.Is(context.Cause(ctx), cluster.ErrMigrationAborted) {
			grace = h.limits.resolve // cutting the tunnel in a switchover would leave the outcome uncertain
		}
		time.AfterFunc(grace, func() { cancel(context.Cause(ctx)) })
	})
	return out, func() {
		stop()
		cancel(nil)
	}
}

// withLimit is ctx for an operation that may take so long.
func withLimit(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit.Round(time.Millisecond)))
}
