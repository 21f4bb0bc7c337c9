// Package corosync provides the cluster transport (daemon.Channel). It reports the cluster membership and
// quorum, and delivers messages to all members in the same order. [Start] configures and starts the corosync
// daemon and runs the transport over it. [NewSingleNode] provides the same interface for a one-node cluster
// without corosync.
//
// The package makes no policy decisions and does not log. Its callers decide how to react to a membership
// change.
package corosync
