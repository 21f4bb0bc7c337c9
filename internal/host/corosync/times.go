package corosync

import (
	"cmp"
	"slices"
	"time"

	"fangnetz/internal/model/timing"
)

// consensus is how long to wait for agreement on a new ring, 0 for
// corosync's 1.2 times the token. Two nodes need much less (cman, "Cluster
// id, multicast address, ports, node ids and names").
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

// defaultToken is corosync's (corosync.conf(5)).
const defaultToken = 3 * time.Second

// minSilence is the shortest link timeout. It spans two ticks of knet, so that one lost
// ping does not take a link down.
const minSilence = 480 * time.Millisecond

// pings is how often knet asks on each link, and after which silence it gives
// the link up: a twenty-fifth of the token, and four of them when another link
// can take over. Without one, giving it up only costs time: a link comes back
// two answers and some tenths of a second after the network has, and the token
// goes over it only then. With corosync's own half and quarter of the token, a
// network or a host that stops for half a token costs the ring.
func (s RingConfig) pings() (interval, silence time.Duration) {
	token := cmp.Or(s.Token, defaultToken)
	interval, silence = s.timeouts().Ping, max(token, minSilence)
	if s.links() > 1 {
		silence = max(token*4/25, minSilence)
	}
	return interval, silence
}

// retransmits is how often a token that may be lost is sent again before it
// counts as lost, 0 for corosync's, 4. With those the last comes so late or so
// early that an interruption of seven tenths of the token costs the ring
// whatever the links do; cman had 4 too, and before that 20. corosync wants 30
// ms between them.
func (s RingConfig) retransmits() int {
	given := slices.ContainsFunc(s.Totem, func(o Option) bool {
		return o.Key == "token_retransmits_before_loss_const" || o.Key == "token_retransmit"
	})
	if given || cmp.Or(s.Token, defaultToken) < 350*time.Millisecond {
		return 0
	}
	return 10
}
