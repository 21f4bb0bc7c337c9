package fence

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// Three nodes check a BMC at random times. It has a threshold of three bad passwords, and forgets them after 300 s.
func TestChecksNeverLockAnAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes [3]Logins
		for i := range nodes {
			nodes[i].Share = func(_ context.Context, l Login) { nodes[(i+1)%3].Note(l); nodes[(i+2)%3].Note(l) }
		}
		bad, last := 0, time.Time{}
		wrong := func() error {
			if time.Since(last) > 300*time.Second {
				bad = 0
			}
			bad, last = bad+1, time.Now()
			return rejection("wrong")
		}
		r := rand.New(rand.NewPCG(1, 2))
		for range 2000 {
			time.Sleep(time.Duration(r.IntN(1<<r.IntN(10))) * time.Second)
			ctx := []context.Context{t.Context(), Periodic(t.Context())}[r.IntN(2)]
			if err := nodes[r.IntN(3)].attempt(ctx, "key", wrong); !errors.Is(err, ErrRejected) || bad >= 3 {
				t.Fatalf("attempt = %v after %d bad passwords", err, bad)
			}
		}
		right := func() error { return nil }
		if err := nodes[0].attempt(t.Context(), "another password", right); err != nil {
			t.Errorf("a corrected password: %v", err)
		}
		time.Sleep(lockoutWindow)
		if err := errors.Join(nodes[0].attempt(t.Context(), "key", right), nodes[1].attempt(Periodic(t.Context()), "key", right)); err != nil {
			t.Errorf("a corrected BMC: %v", err)
		}
	})
}

func TestOneSpuriousRejectionHidesABMCBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Logins
		ctx := Periodic(t.Context())
		for range 3 {
			if err := l.attempt(ctx, "key", func() error { return rejection("HMAC is invalid") }); !errors.Is(err, ErrRejected) {
				t.Fatal(err)
			}
			time.Sleep(commandPause)
			if err := l.attempt(ctx, "key", func() error { return nil }); err != nil {
				t.Fatalf("%v after one rejection: %v", commandPause, err)
			}
		}
	})
}

func TestPeriodicChecksSendAWrongPasswordHourly(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var l Logins
			sent := 0
			for began := time.Now(); time.Since(began) < 10*time.Hour; time.Sleep(interval) {
				_ = l.attempt(Periodic(t.Context()), "key", func() error { sent++; return rejection("wrong") })
			}
			if sent != 11 {
				t.Errorf("queries every %v have sent it %d times in 10 hours; want 11", interval, sent)
			}
		})
	}
}
