// Package timing derives every timeout that the safety of the cluster depends on.
//
// An isolated node and the nodes that recover its services cannot communicate. They agree
// only because both call [Derive] with the same settings. README.md states the
// inequalities between the results, and TestInequalities checks them.
package timing

import (
	"cmp"
	"time"
)

// Intervals that no setting changes.
const (
	// Heartbeat is the interval at which cmand sends a message to all members, itself included.
	Heartbeat = 3 * time.Second
	// Feed is the interval at which cmand sends a keepalive to (feeds) the watchdog process.
	Feed = time.Second
	// BackupKill is the delay after Timeouts.VMKill at which cmand kills the VMs itself, in case the
	// watchdog process has not.
	BackupKill = 5 * time.Second
	// PeerPoll is the minimum interval between reachability probes while the membership is stalled.
	PeerPoll = time.Second
	// PeerSamples is the number of consecutive probes with the same result after which a node may
	// withdraw, that is, stop its corosync so that the other nodes can form a membership.
	PeerSamples = 3
	// CorosyncExit is how long corosync may take to exit on a node that withdraws. It is then killed.
	CorosyncExit = 2 * time.Second
	// KnetTick is the resolution of knet's timers (KNET_THREADS_TIMERES), and thus its shortest ping
	// interval.
	KnetTick = 200 * time.Millisecond
)

// Allowances for scheduling delays.
const (
	membershipMargin = 2 * time.Second
	fabricMargin     = 10 * time.Second
	watchdogMargin   = 9 * time.Second
	absenceMargin    = 8 * time.Second
)

// Settings are the values of cluster.conf that the timeouts depend on.
type Settings struct {
	Nodes     int
	Token     time.Duration // corosync uses it unchanged, because cmand sets token_coefficient to 0
	Consensus time.Duration // 0 means the default
	Inquorate time.Duration // <rm inquorate_timeout>
	Outage    time.Duration // <rm outage_timeout>
	Device    time.Duration // how long a quorum device can delay a new membership, or keep an outdated vote
	Stall     time.Duration // how long a stalled quorum disk can delay a new membership, if that exceeds Device
}

// Timeouts are the results of Derive.
type Timeouts struct {
	Consensus  time.Duration // the value that corosync uses
	Ping       time.Duration // knet's ping interval
	Sample     time.Duration // interval at which cmand reads knet's packet counters
	Probe      time.Duration // a node that sends no packet for this long is unreachable
	Membership time.Duration // corosync removes a dead node within this time
	Confirm    time.Duration // after its fence agent reports success, a node must leave the membership within this time
	Join       time.Duration // a starting node gives up if it has not formed a membership with all reachable nodes in this time
	Rejoin     time.Duration // minimum pause before a node that withdrew (see PeerSamples) starts corosync again

	// The following are measured from the last time that a node received one of its own messages. Each
	// comment states what happens, or has happened, when that duration has elapsed.

	Stale        time.Duration // the node no longer reports its state as current
	Withdraw     time.Duration // a node that keeps the others from forming a membership stops its corosync
	LinkRecovery time.Duration // the other nodes have a working membership again
	Absence      time.Duration // the node must assume that nodes which it then loses have run the cluster without it
	Lease        time.Duration // cmand stops feeding the watchdog process
	StopServices time.Duration // cmand stops the local <service>s
	VMKill       time.Duration // the watchdog process kills the local VMs
	Reset        time.Duration // the watchdog process resets the node if anything still runs

	// The following are measured from the moment at which the other nodes decide to fence a node.

	FabricVMWait   time.Duration // a fabric-fenced node has killed its VMs
	FabricServices time.Duration // a fabric-fenced node has stopped its <service>s, or reset itself
	Watchdog       time.Duration // fence_watchdog waits this long, plus the timeout of the victim's watchdog device
}

// Derive computes the timeouts.
func Derive(s Settings) Timeouts {
	t := corosyncTimeouts(s)
	half := s.Inquorate / 2

	// Healthy nodes must keep their services running until the cluster has recovered from a failed link.
	// With two nodes, there is no third node that could block the membership.
	outlast := t.Stale
	if s.Nodes > 2 {
		outlast = t.LinkRecovery
	}
	t.Absence = outlast + absenceMargin
	t.Lease = max(t.Stale, outlast+Feed-half)
	t.VMKill, t.Reset = t.Lease+half, t.Lease+s.Inquorate
	if s.Stall > 0 {
		outlast = max(outlast, Heartbeat+s.Token+t.Consensus+s.Stall+Feed)
	}
	t.StopServices = min(outlast, t.VMKill)

	// The time to detect the node's failure is not deducted, because nodes whose corosync has just started
	// form a quorum without waiting for the token timeout.
	t.FabricVMWait, t.FabricServices, t.Watchdog = t.VMKill+fabricMargin, t.Reset+fabricMargin, t.Reset+watchdogMargin
	return t
}

// corosyncTimeouts computes the timeouts that do not depend on inquorate_timeout.
func corosyncTimeouts(s Settings) Timeouts {
	var t Timeouts
	t.Consensus = cmp.Or(s.Consensus, DefaultConsensus(s.Token, s.Nodes))
	t.Ping = max(s.Token/25, KnetTick)
	t.Sample = max(s.Token/10, t.Ping)
	t.Probe = 4 * t.Ping
	t.Membership = s.Token + t.Consensus + s.Device + membershipMargin
	// Even with two nodes, use the longer consensus default of larger clusters. The extra wait is harmless,
	// because it delays only the next fence method.
	t.Confirm = s.Token + cmp.Or(s.Consensus, DefaultConsensus(s.Token, 3)) + s.Device + membershipMargin
	t.Stale = t.Membership + 2*Heartbeat

	// After a link failure corosync loses the token, waits for consensus, and may lose
	// a commit token on the same link before it excludes a node.
	excluded := Heartbeat + 2*s.Token + t.Consensus + s.Device
	t.Withdraw = max(t.Stale, excluded) + (PeerSamples+1)*max(PeerPoll, t.Probe)
	t.LinkRecovery = (t.Withdraw + CorosyncExit + t.Membership + time.Second - 1).Truncate(time.Second)
	t.Join = t.Withdraw - Heartbeat
	t.Rejoin = max(15*time.Second, CorosyncExit+t.Membership+Heartbeat)
	return t
}

// DefaultConsensus returns the consensus timeout that applies if cluster.conf sets none: the RHCS default
// for two nodes, and otherwise corosync's default.
func DefaultConsensus(token time.Duration, nodes int) time.Duration {
	if nodes == 2 {
		return min(max(token/5, 200*time.Millisecond), 2*time.Second)
	}
	return token * 6 / 5
}
