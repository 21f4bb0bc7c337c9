// Package corosync is the ordered channel between the nodes: which nodes are in the
// cluster, whether they are quorate, and messages that every member gets in
// the same order. [Start] gives it over corosync; [NewSingleNode] gives the same to
// a cluster of one node, without corosync.
//
// It decides nothing and logs nothing. What a membership means is left to
// its readers.
package corosync
