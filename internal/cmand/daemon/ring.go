package daemon

import (
	"context"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/wait"
)

// Ring tells which nodes are heard on the network of the ring, also when no ring forms
// (package corosync).
type Ring interface {
	Network
	// Peers lists the other nodes that are in our ring, and those that are heard.
	Peers(ctx context.Context) (inRing, heard cluster.NodeIDs, err error)
	// Leave ends this node's corosync. The next cmand waits before it tries again.
	Leave(ctx context.Context) error
}

// peersMargin is how long corosync may take to answer Ring.Peers, beyond the probe itself.
const peersMargin = 5 * time.Second

// watchRing looks which nodes are heard as long as no ring comes about.
func (d *Daemon) watchRing(ctx context.Context) {
	if d.o.Ring == nil {
		return
	}
	for said := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait.Aligned(timing.PeerPoll)):
		}
		var stalled bool
		var probe time.Duration
		if !d.query(ctx, func() { stalled, probe = d.core.Stalled(time.Now()) > 0, timing.Derive(d.conf().Timing()).Probe }) {
			return
		}
		if !stalled && !said {
			continue
		}
		type sight struct{ inRing, heard cluster.NodeIDs }
		ask, cancel := context.WithTimeout(ctx, probe+peersMargin)
		seen, err := wait.Call(ask, func(ctx context.Context) (v sight, err error) {
			v.inRing, v.heard, err = d.o.Ring.Peers(ctx)
			return v, err
		})
		cancel()
		if err != nil {
			continue // a corosync that hangs is noticed elsewhere
		}
		said = stalled
		d.runOnLoop(ctx, func() []local.Effect {
			d.changed()
			return d.core.Peers(time.Now(), seen.inRing, seen.heard)
		})
	}
}
