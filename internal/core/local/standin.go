package local

import (
	"slices"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

// StandIn decides whether to feed the watchdog while cmand restarts. Like Core.Feeds, it requires quorum and the
// node's own messages. It cannot see the members' decisions, so it ends for good as soon as they may have missed
// this node in their corosync membership. The exported fields are those that cmand hands over.
type StandIn struct {
	Ring     cluster.RingID  // the latest corosync membership
	Online   cluster.NodeIDs // its nodes
	Expected int             // votes set by cman_tool expected; 0 means as in cluster.conf
	For      time.Duration   // how long the members wait at least

	conf         *conf.Config
	until        time.Time
	lastReceived time.Time // when one of its own messages was delivered last
	quorate      bool      // the latest verdict on Ring
	ended        string
}

// Begin starts the stand-in. c is the active configuration.
func (s *StandIn) Begin(now time.Time, c *conf.Config) {
	s.conf, s.until, s.quorate = c, now.Add(s.For), true
}

// Enter records a corosync membership. It must be called for each one, in order.
func (s *StandIn) Enter(ring cluster.RingID, online cluster.NodeIDs) {
	if ring == s.Ring || s.ended != "" {
		return
	}
	lostNodes := slices.ContainsFunc(s.Online, func(id cluster.NodeID) bool { return !online.Has(id) })
	switch {
	case !replica.Follows(ring, s.Ring):
		s.ended = "the other nodes may have formed a membership without this node"
	case !s.quorate:
		s.ended = "this node has lost quorum"
	case lostNodes && mayBeFabricFencedByPeer(s.conf):
		s.ended = "the other node may fence this node from its storage"
	}
	s.Ring, s.Online, s.quorate = ring, online, s.conf.HasNodeMajority(online)
}

// mayBeFabricFencedByPeer reports whether both sides of a split keep quorum and can use fabric fencing.
func mayBeFabricFencedByPeer(c *conf.Config) bool {
	bothQuorate := c.TwoNode || c.QuorumDisk != nil && c.QuorumDisk.Optional
	return bothQuorate && slices.ContainsFunc(c.Nodes, func(n conf.Node) bool { return len(n.Unfence) > 0 })
}

// Received records that corosync has delivered one of the stand-in's messages, and corosync's verdict on the quorum.
func (s *StandIn) Received(now time.Time, quorate bool) {
	s.lastReceived, s.quorate = now, quorate && (s.Expected > 0 || s.conf.QuorumCounts(s.Online))
}

// Feeds reports whether the watchdog should be fed.
func (s *StandIn) Feeds(now time.Time) bool {
	return s.Ended(now) == "" && s.quorate && now.Sub(s.lastReceived) <= timing.Derive(s.conf.Timing()).Lease
}

// Ended returns why the stand-in will never feed the watchdog again, or "".
func (s *StandIn) Ended(now time.Time) string {
	if s.ended == "" && !now.Before(s.until) {
		return "cmand did not restart in time"
	}
	return s.ended
}
