// Package epoch numbers the quorums of a cluster, and decides whether a quorum that forms can have
// missed a change of the durable state: cluster.conf, the intent and the VM records.
//
// Two majorities always share a node, which carries the state forward. With two_node or a quorum
// device, two quorums need not share one. Such a cluster keeps a Roster of the nodes that have the
// state, and writes a stamp to its quorum disk, if it has one. Tracker.Prove reads this evidence.
// See "Which state is newest" in docs/dev/architecture.md.
//
// The package takes facts about the nodes as a View, and performs no actions.
package epoch
