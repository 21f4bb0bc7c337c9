package corosync

import (
	"cmp"
	"slices"
	"time"

	"fangnetz/internal/model/timing"
)

// consensus returns how long to wait for agreement on a new membership, or 0 for corosync's default of 1.2
// times the token timeout. Two nodes need much less (docs/dev/rhcs/cman.md, "Cluster id, multicast address,
// ports, node ids and names").
func (s RingConfig) consensus() time.Duration {
	if s.Consensus > 0 || len(s.Nodes) != 2 || s.Token == 0 {
		return s.Consensus
	}
	return s.timeouts().Consensus
}

// timeouts returns the timeouts that follow from corosync's settings.
func (s RingConfig) timeouts() timing.Timeouts {
	return timing.Derive(timing.Settings{Nodes: len(s.Nodes), Token: cmp.Or(s.Token, defaultToken), Consensus: s.Consensus,
		Device: max(s.Device.Timeout, s.Device.SyncTimeout)})
}

// defaultToken is corosync's default token timeout (corosync.conf(5)).
const defaultToken = 3 * time.Second

// minSilence is the shortest link timeout. It spans two rounds of knet's ping timer, so that one lost ping
// does not take a link down.
const minSilence = 480 * time.Millisecond

// pings returns knet's ping interval and the time without a reply after which knet marks a link down. The
// interval is 1/25 of the token timeout, but at least timing.KnetTick. With two links, a link goes down after
// 4/25 of the token timeout, but at least minSilence, so that the other can take over.
//
// A single link stays up for the whole token timeout, because marking it down only delays recovery. A link
// needs two replies and a few tenths of a second to come back, and carries no token until then. With
// corosync's defaults (a quarter and a half of the token timeout), a network or host that pauses for half
// the token timeout breaks the membership.
func (s RingConfig) pings() (interval, silence time.Duration) {
	token := cmp.Or(s.Token, defaultToken)
	interval, silence = s.timeouts().Ping, max(token, minSilence)
	if s.links() > 1 {
		silence = max(token*4/25, minSilence)
	}
	return interval, silence
}

// retransmits returns how many times a token is resent before it counts as lost, or 0 for corosync's
// default of 4. With 4, the retransmissions are so far apart that an interruption of 0.7 times the token
// timeout breaks the membership, whatever the link state. cman also used 4, and 20 in earlier versions.
// corosync requires at least 30 ms between retransmissions.
func (s RingConfig) retransmits() int {
	given := slices.ContainsFunc(s.Totem, func(o Option) bool {
		return o.Key == "token_retransmits_before_loss_const" || o.Key == "token_retransmit"
	})
	if given || cmp.Or(s.Token, defaultToken) < 350*time.Millisecond {
		return 0
	}
	return 10
}
