// Package rgmanager makes every decision of the cluster: where a service runs, when it is started,
// stopped, migrated and recovered, which node is fenced, and when a new cluster.conf takes effect.
//
// It is a deterministic, replicated state machine. Every node applies the same events in the same order and
// therefore holds the same state. Each node then carries out the actions addressed to it, and multicasts
// their results as new events. The package uses no clock, I/O or randomness. Events carry the timestamps of
// their senders, and a timer is a Wait action whose expiry returns as an Elapsed event.
//
// The rules are those of two RHCS daemons: rgmanager in distributed mode
// (docs/dev/rhcs/rgmanager.md, "Events and what they trigger" to "Failure, recovery policy, restart limits")
// and fenced (docs/dev/rhcs/cman.md, "Fencing semantics"). Where RHCS nodes would race for a service or
// choose at random, this package prefers the node with the fewest services. Among equal nodes, a start goes
// to the lowest node ID, and a move to the highest.
//
// The central safety rule: each service records the set of nodes that may be running it (MayRun), and it
// is started on a node only when no other node is left in that set. A node leaves the set when it has
// stopped the service, has probed and not found it, or was fenced. The target of a migration cannot leave
// the set before the migration has ended (pendingMigration).
//
// A second rule ensures that an acknowledged cluster.conf is never lost (Manager.rejectReason,
// Manager.lacksOwnQuorum). The members that store an update must have quorum, and so must the members that
// form a cluster. Any two majorities share a node, so one of the forming members has the file. (Package epoch
// handles two_node and quorum devices, where two quorums need not share a node.) The highest version wins,
// but only among the nodes that were in the latest established quorum (epoch.Epochs). A node outside that
// quorum may hold a higher version from an update that was later aborted.
package rgmanager
