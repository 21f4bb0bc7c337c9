// Package local is the deterministic part of one node's cmand. Its Core feeds corosync's deliveries to
// the replica, turns the manager's actions for this node into tasks, and multicasts their results as
// events. It also holds the state that is not replicated: timers, status checks and pending requests.
//
// Core has no clock, I/O or goroutines. Its inputs carry the time and return the effects that the
// caller must carry out, in order. Package daemon does that in production, and package sim in the simulation.
package local
