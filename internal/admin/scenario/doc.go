// Package scenario is the language in which tests and people tell a cluster
// what happens to it, and read what it then does: `down node1`, `enable vm:web
// on node2`, `fenced node1`, `status`. docs/simulate.md is its manual.
//
// In a World only the decisions are real: one rgmanager.Manager for all nodes. What the
// nodes run, and how operations and fencing end, is as the commands say. There is no
// daemon and no network.
package scenario
