// Package local is the deterministic part of one node's cmand. Its Core feeds corosync's messages and
// membership changes to this node's replica of the state machine (package rgmanager). It turns the actions
// addressed to this node, such as starting a VM, into tasks, and multicasts their results as events. It also
// holds the state that is not replicated: timers, status checks and pending requests.
//
// Core has no clock, I/O or goroutines. Its input methods take the current time and return the effects
// that the caller must carry out, in order. Package daemon does that in production, and package sim in the
// simulation.
package local
