// Package scenario implements the language in which tests and users describe cluster events and see the
// cluster's response: `down node1`, `enable vm:web on node2`, `fenced node1`, `status`. Its manual is
// cmand-simulate(8).
//
// In a World, only the decision logic is real: one rgmanager.Manager serves all nodes. The commands determine
// what the nodes run, and whether operations and fencing succeed. There is no daemon and no network.
package scenario
