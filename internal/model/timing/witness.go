package timing

import "time"

// The watchdog of a pair with a witness ends the node's workloads when two leases have both expired. The node renews
// one by claiming the witness, and the other by passing the token with its peer.

const (
	// DeviceTimeout is the default and the longest timeout that cmand sets on a watchdog device.
	DeviceTimeout = 10 * time.Second
	// StorageRestart is the time that a restart of the shared storage may take.
	StorageRestart = 120 * time.Second
	// Forever is the lease of a node whose peer has left or has been fenced.
	Forever = 100 * 365 * 24 * time.Hour
	// ResetMargin allows for the last keepalive that is on its way to the watchdog device, and for the reset itself.
	ResetMargin = 500 * time.Millisecond

	reconnectMargin = 30 * time.Second
	// clockRateError is the divisor for the error between the rates of two clocks: 1 %.
	clockRateError = 100
)

// RingLease returns how long the token that a node has passed with its peer lets the node keep its workloads.
// It is as long as it can be without delaying the failover, which also waits for the witness's lease.
func RingLease(s Settings, witnessLease time.Duration) time.Duration {
	return max(s.Token, witnessLease-s.Token-corosyncTimeouts(s).Consensus)
}

// RingEcho returns the interval at which a node renews its RingLease.
func RingEcho(ringLease time.Duration) time.Duration { return min(Feed, ringLease/8) }

// LoneLease returns the lease of a node that holds the witness alone, unless it is Forever. A returning peer waits for
// it and for post_join_delay at the same time.
func LoneLease(witnessLease, postJoinDelay time.Duration) time.Duration {
	return max(witnessLease, postJoinDelay, StorageRestart+reconnectMargin)
}

// ResetTime returns how long after its last keepalive a watchdog device with that timeout has reset its host. On some
// boards, iTCO_wdt counts down twice. sbd allows the same.
func ResetTime(timeout time.Duration) time.Duration { return 2 * timeout }

// Ended returns how long after its last renewal of a lease a node is certain to run nothing, on another node's clock.
// `reset` is the ResetTime of the node's watchdog device.
func Ended(lease, reset time.Duration) time.Duration {
	own := lease + reset
	return own + own/clockRateError + ResetMargin
}

// DeviceAllowance returns how long after its last keepalive a watchdog device with that timeout may reset its host, so
// that the other nodes' wait still covers that. `lease` is the shorter lease of a witness, or 0.
func DeviceAllowance(device, lease time.Duration) time.Duration {
	if lease == 0 {
		return ResetTime(max(device, DeviceTimeout)) + watchdogMargin
	}
	return Ended(lease, ResetTime(device)) - lease
}
