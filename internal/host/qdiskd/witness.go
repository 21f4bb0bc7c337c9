package qdiskd

import (
	"context"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	// endedPoll is the interval at which cmand asks whether a victim's watchdog has ended its workloads.
	endedPoll = 100 * time.Millisecond
	// powerPause is the pause between two queries of the power state of a node whose claim is silent.
	powerPause = 10 * time.Second
)

// SetRank records this node's rank in a split, the argument of qdisk.Election.SetSoleIn, and cluster.Cable.PeerDown. The
// next request passes them on to the process.
func (s *Supervisor) SetRank(rank cluster.SplitRank, soleIn uint64, peerDown bool) {
	s.peerDown.Store(peerDown)
	s.soleIn.Store(soleIn)
	s.rank.Store(rank)
}

// SetCutOff records cluster.Cable.CutOff. The next request passes it on to the process.
func (s *Supervisor) SetCutOff(cutOff bool) { s.cutOff.Store(cutOff) }

// EndClaim ends the wait for the silent claim of a node that an administrator has found to be off. It reports whether
// there was such a wait.
func (s *Supervisor) EndClaim(ctx context.Context, node cluster.NodeID) bool {
	a, err := s.ask(ctx, request{})
	if err != nil || a.Awaited.Node != node {
		return false
	}
	s.off.Store(a.Awaited)
	return true
}

// AwaitEnded implements daemon.Witness.
func (s *Supervisor) AwaitEnded(ctx context.Context, node cluster.NodeID, outage time.Duration) error {
	for began := time.Now(); ; {
		outlasted := time.Since(began) >= outage
		if a, err := s.ask(ctx, request{}); err == nil && (a.ShortEnded.Has(node) || outlasted && a.Ended.Has(node)) {
			return nil
		}
		if err := wait.Sleep(ctx, endedPoll); err != nil {
			return err
		}
	}
}

// Pulse returns what the witness shows of another node. Without a witness or an answer, it shows nothing. It
// pauses while that node writes or has a lease, so that the caller can ask again at once.
func (s *Supervisor) Pulse(ctx context.Context, node cluster.NodeID) cluster.Pulse {
	if q := s.disk(); q == nil || !q.Witness {
		return cluster.Pulse{}
	}
	a, _ := s.ask(ctx, request{About: node})
	if a.Pulse.Beats || a.Pulse.Leased {
		_ = wait.Sleep(ctx, endedPoll)
	}
	return a.Pulse
}

// checkPower ends the wait for a silent claim if that node is off. It returns at once.
func (s *Supervisor) checkPower(claim qdisk.SilentClaim) {
	if claim.Node == 0 || !s.checkingPower.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer s.checkingPower.Store(false)
		if s.PoweredOff(context.Background(), s.conf.Load(), claim.Node) {
			s.off.Store(claim)
		}
		time.Sleep(powerPause)
	}()
}
