// Package resource holds the trees of resources that a <service> is made of,
// and runs their agents (services, all sections).
//
// A tree is made of two things: the agents' metadata (Agents), which may differ
// from node to node, and the elements below <rm> of cluster.conf (Reader). Trees,
// the order of operations in them and the difference between two are without
// I/O. A Runner walks through a tree and has a function run each agent: Program's
// Run where it really runs.
//
// What decides where a service runs knows nothing of this. Its node's daemon
//
//   - starts a service with Start, and after a failure stops it with Stop: a node
//     that could not stop it may run it until it is fenced;
//   - polls it with Check, every status_poll_interval; a Report with an Err is a
//     failure of the service, one with subtrees is for Repair;
//   - after an update calls Compare, StopChanged with the old tree and StartChanged
//     with the new one;
//   - asks the Journal what runs here: after a restart it continues with that, and a
//     service that cluster.conf has no more is stopped with Undo. Host.Settle
//     stops each service once after a boot, and when it is added.
//
// A vm inside a service is no agent's: the function that runs calls has to hand
// those of its type to the hypervisor.
package resource
