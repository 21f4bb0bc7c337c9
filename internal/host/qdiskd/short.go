package qdiskd

import (
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
)

// This file connects the election's short lease to the watchdog process.

func (l *loop) setCable(c cluster.Cable) {
	if w := l.witness; w != nil {
		w.leases.SetShort(l.election.SetCable(l.now(), c, w.leases.Short()))
	}
}

// offerShort binds this node before a block with an offer is written.
func (l *loop) offerShort(own *qdisk.Block) {
	if w := l.witness; w != nil {
		facts := qdisk.ShortFacts{Short: w.leases.Short(), Hardware: w.leases.Hardware(), Storage: l.last.storage}
		w.leases.SetShort(l.election.OfferShort(l.now(), own, facts))
	}
}

func (l *loop) renewShort(h heartbeat) {
	if w := l.witness; w != nil && h.err == nil {
		w.leases.SetShort(l.election.RenewShort(h.Cycle, w.leases.Short()))
	}
}

// pollOrRetract polls. A corosync that hangs stops the token and the heartbeats alike, although the witness works. The
// last block is then written again without its offer and its two paths.
func (l *loop) pollOrRetract() error {
	if l.witness == nil {
		return l.poll(l.ring, l.voting)
	}
	done := make(chan error, 1)
	go func(ring qdisk.Ring, cast bool) { done <- l.poll(ring, cast) }(l.ring, l.voting)
	for {
		select {
		case err := <-done:
			return err
		case h := <-l.heartbeats:
			l.finishHeartbeat(h)
		case <-time.After(timing.Feed):
			if bound := l.witness.leases.Short().Contact() != 0; !l.inFlight && l.last.Wrote != nil && (bound || l.last.Wrote.TwoPaths) {
				own := *l.last.Wrote
				own.Offer, own.TwoPaths = qdisk.Offer{}, false
				l.inFlight, l.retracting, l.began = true, true, l.now()
				go func() { l.heartbeats <- l.beat(&own) }()
			}
		}
	}
}

func (l *loop) shortLease() cluster.ShortLease {
	if l.witness == nil {
		return cluster.ShortLease{}
	}
	now := l.now()
	s := l.election.ShortLease(time.Now().Add(-now))
	s.Lapsed = l.witness.leases.Short().Lapsed(now)
	return s
}
