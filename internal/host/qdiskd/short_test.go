package qdiskd

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

func TestHungCorosyncRetractsTheOffer(t *testing.T) {
	leases, err := watchdog.OpenLeases(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		boot, written := time.Now().Add(-time.Hour), make(chan qdisk.Block, 100)
		now := func() time.Duration { return time.Since(boot) }
		l := newLoop(qdisk.Settings{}, slog.New(slog.DiscardHandler), drivers{now: now, witness: &witnessDrivers{leases: leases},
			poll: func(qdisk.Ring, bool) error { time.Sleep(time.Minute); return nil },
			beat: func(own *qdisk.Block) heartbeat {
				written <- *own
				return heartbeat{Cycle: qdisk.Cycle{Start: now(), End: now(), Wrote: own}}
			}})
		l.election = qdisk.NewElection(l.set, now(), qdisk.Ring{})
		last := qdisk.Block{Extension: qdisk.Extension{Beat: 7, Claim: true}}
		offering := last
		offering.Offer.Window, l.last.Wrote = time.Hour, &offering
		leases.SetShort(timing.Short{Until: now() + time.Hour, Written: now()})
		if err := l.pollOrRetract(); err != nil || len(written) != 1 || <-written != last || leases.Short().Contact() != 0 {
			t.Errorf("error %v, and the lease is %+v; want one write of the last block without its offer", err, leases.Short())
		}
	})
}

// Two calls at once corrupt a connection of libqb, and one of them never returns.
func TestOneCallToCorosyncAtATime(t *testing.T) {
	leases, err := watchdog.OpenLeases(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var polling, asked atomic.Bool
		slowDisk := func() error { time.Sleep(100 * time.Millisecond); return nil }
		h := startHostIn(t, conf.QuorumDisk{}, qdisk.Ring{Seq: 1, Members: qdisk.SetOf(1, 2)}, slowDisk, standIn{}, func(d *drivers) {
			d.witness = &witnessDrivers{leases: leases, storePaired: func(string) {}}
			poll := d.poll
			d.poll = func(ring qdisk.Ring, cast bool) error {
				polling.Store(true)
				defer polling.Store(false)
				time.Sleep(200 * time.Millisecond)
				return poll(ring, cast)
			}
			d.voters = func(qdisk.Set) qdisk.Set {
				if asked.Store(true); polling.Load() {
					t.Error("the voters are queried during a poll")
				}
				return 0
			}
		})
		for range 300 { // each request is followed by a poll
			h.ask(request{})
		}
		if !asked.Load() {
			t.Error("corosync was not asked whether the silent member votes")
		}
	})
}
