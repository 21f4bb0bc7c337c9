package daemontest

import (
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/drbdtest"
)

// offerWindow is qdisk.Offer.Window with the token of ccs --setup.
const offerWindow = 8600 * time.Millisecond

var shortEnded = timing.ShortEnded(timing.DeviceTimeout)

// shortLease is the result of package qdisk's short lease for one node. It is zero while the node is not bound.
type shortLease struct {
	offeredAt, contact time.Time
	rebooted           bool // only the witness still has the offer
}

func (l shortLease) silentFor(d time.Duration) bool {
	return !l.contact.IsZero() && time.Since(l.contact) >= d
}

func (l shortLease) lapsed() bool { return !l.rebooted && l.silentFor(timing.ShortLease) }

// renewShort follows a node's heartbeat. `together` is set while it passes the token, and `offers` while all paths work.
func (w *witness) renewShort(id cluster.NodeID, together, offers bool) {
	w.with(id, func(own, _ *witnessBlock) {
		l, writes := &own.lease, own.reaches && time.Since(own.beatAt) < drbdtest.Tick
		switch {
		case together && writes && offers:
			*l = shortLease{offeredAt: time.Now(), contact: time.Now()}
		case writes && (!l.lapsed() || w.holder == id), together && time.Since(l.offeredAt) > offerWindow:
			*l = shortLease{}
		case together:
			l.contact = time.Now()
		}
	})
}

// peerSilentFor reports whether a node can see that its lost peer's lease has not been renewed for that long.
func (w *witness) peerSilentFor(id cluster.NodeID, d time.Duration) (silent bool) {
	w.with(id, func(own, other *witnessBlock) { silent = w.holder == id && own.reaches && other.lease.silentFor(d) })
	return silent
}

// enforceShort is the part of a host's watchdog that concerns the lease. It reports whether the host must be reset if it
// runs a guest or stands still. No guest can be killed, because DRBD holds its writes.
func (p *MirrorPair) enforceShort(id cluster.NodeID) (overdue bool) {
	var l shortLease
	p.witness.with(id, func(own, _ *witnessBlock) { l = own.lease })
	if l.lapsed() {
		p.DRBD.Host(id).NoteLapse()
	}
	return l.lapsed() && l.silentFor(shortEnded-time.Second)
}
