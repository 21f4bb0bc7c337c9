package daemon

import (
	"context"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/wait"
)

// Ring reports which nodes are reachable on the cluster network, even while no membership forms (package
// corosync).
type Ring interface {
	Network
	// Peers lists the other nodes in this node's corosync membership, and the nodes from which packets
	// arrive.
	Peers(ctx context.Context) (inRing, reachable cluster.NodeIDs, err error)
	// Leave stops this node's corosync. After its restart, cmand backs off before it joins again.
	Leave(ctx context.Context) error
}

// peersMargin is added to the duration of the network probe to give the timeout of Ring.Peers.
const peersMargin = 5 * time.Second

// watchRing probes which nodes are reachable, and passes the results to the core. It does so while this node
// has no quorate membership that delivers its messages (Core.Stalled), and once afterwards.
func (d *Daemon) watchRing(ctx context.Context) {
	if d.o.Ring == nil {
		return
	}
	for logged := false; ; {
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
		if !stalled && !logged {
			continue
		}
		type sight struct{ inRing, reachable cluster.NodeIDs }
		ask, cancel := context.WithTimeout(ctx, probe+peersMargin)
		seen, err := wait.Call(ask, func(ctx context.Context) (v sight, err error) {
			v.inRing, v.reachable, err = d.o.Ring.Peers(ctx)
			return v, err
		})
		cancel()
		if err != nil {
			continue // a hung corosync is detected elsewhere
		}
		logged = stalled
		d.runOnLoop(ctx, func() []local.Effect {
			d.changed()
			return d.core.Peers(time.Now(), seen.inRing, seen.reachable)
		})
	}
}
