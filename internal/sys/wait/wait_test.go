package wait

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var errLate = errors.New("late")

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeoutCause(t.Context(), 3*time.Second, errLate)
		defer cancel()
		began := time.Now()
		if err := Sleep(ctx, 2*time.Second); err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("the first sleep ended after %v with %v; want 2s and no error", time.Since(began), err)
		}
		if err := Sleep(ctx, time.Hour); err != errLate || time.Since(began) != 3*time.Second {
			t.Errorf("the second sleep ended after %v with %v; want 3s and the cause", time.Since(began), err)
		}
	})
}

func TestCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errLate)
		defer cancel()
		failure := errors.New("failure")
		if n, err := Call(ctx, func(context.Context) (int, error) { return 1, failure }); n != 1 || err != failure {
			t.Errorf("a call that returns gave %d, %v; want both of its results", n, err)
		}
		hang := make(chan struct{})
		defer close(hang) // synctest fails if the abandoned goroutine cannot end then
		if n, err := Call(ctx, func(context.Context) (int, error) { <-hang; return 1, nil }); n != 0 || err != errLate {
			t.Errorf("a call that hangs gave %d, %v; want 0 and the cause", n, err)
		}
	})
}

func TestMap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		got := Map([]time.Duration{3, 2, 2}, 2, func(n time.Duration) time.Duration {
			time.Sleep(n * time.Second)
			return time.Since(began) / time.Second
		})
		if want := []time.Duration{3, 2, 4}; !slices.Equal(got, want) { // the third call waits for the second
			t.Errorf("the calls ended at %d; want %d", got, want)
		}
	})
}

func TestWake(t *testing.T) {
	ch := make(chan struct{}, 1)
	Wake(ch)
	Wake(ch)
	if len(ch) != 1 {
		t.Errorf("the channel holds %d values; want 1", len(ch))
	}
}

func TestAligned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(300 * time.Millisecond)
		for _, want := range []time.Duration{700 * time.Millisecond, time.Second} {
			left := Aligned(time.Second)
			if left != want {
				t.Errorf("%v remain, want %v", left, want)
			}
			time.Sleep(left)
		}
	})
}
