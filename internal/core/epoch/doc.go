// Package epoch numbers the quorums of a cluster, and decides whether a quorum that forms can have missed a
// change of the durable state: cluster.conf, the intent (the administrators' persistent settings, such as
// which services are disabled) and the VM records. The number of a quorum is its epoch.
//
// Two majorities always share a node, which carries the state forward. With two_node or a quorum device, two
// quorums need not share a node. Such a cluster keeps a Roster of the nodes that have the state, and writes
// its latest epoch to the quorum disk, if it has one (the "stamp", see cluster.EpochStamp). Tracker.Prove uses the
// roster and the stamp to decide whether the members have the newest state. README.md has the proof.
//
// The package takes facts about the nodes as a View, and performs no actions.
package epoch
