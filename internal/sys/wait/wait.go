// Package wait provides helpers for sleeping, cancellable calls and bounded concurrency.
package wait

import (
	"context"
	"sync"
	"time"
)

// Sleep waits for d. If ctx is done first, it returns the context's cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Call runs f and returns its result, or the context's cause as soon as ctx is done, even if f has not
// returned. Nothing waits for an abandoned call, and it does not delay process exit.
func Call[T any](ctx context.Context, f func(ctx context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	ch := make(chan result, 1)
	go func() {
		value, err := f(ctx)
		ch <- result{value, err}
	}()
	select {
	case r := <-ch:
		return r.value, r.err
	case <-ctx.Done():
		return *new(T), context.Cause(ctx)
	}
}

// Map calls f for all items, at most limit at a time, and returns the results in the order of items.
func Map[T, R any](items []T, limit int, f func(T) R) []R {
	results := make([]R, len(items))
	slots := make(chan struct{}, limit)
	var wg sync.WaitGroup
	for i, item := range items {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			results[i] = f(item)
		})
	}
	wg.Wait()
	return results
}

// Wake signals a channel of capacity one, unless a signal is already pending. It does not block.
func Wake(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Aligned returns the time until the clock reaches the next multiple of period. Polling loops that sleep for
// this time wake up together. That saves CPU time, because wake-ups are most of the cost of polling in an
// idle process.
func Aligned(period time.Duration) time.Duration {
	return period - time.Duration(time.Now().UnixNano())%period
}
