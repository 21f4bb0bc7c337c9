// Package resource builds the resource tree of each <service> in cluster.conf, and runs the resource agents
// that start, check and stop it (see docs/dev/rhcs/services.md).
//
// A Resource is a definition, such as fs:data. A TreeNode is a node of the tree: one use of a resource. A
// group is a top-level TreeNode with its descendants, usually a service. The Journal records which TreeNodes
// may be running on this node.
//
// A tree is built from the agents' metadata (Agents), which may differ from node to node, and from the
// elements below <rm> in cluster.conf (Reader). Building, ordering and comparing trees
// never starts or stops a resource. A Runner walks a tree and calls a function to run each agent. In
// production, that function is Program.Run.
//
// The code that decides where a service runs does not use this package. The daemon on the service's node:
//
//   - starts a service with Start, and calls Stop after a failure. If the stop fails, the service may
//     keep running until the node is fenced;
//   - calls Check every status_poll_interval. A Report with Err set means that the service has failed. A
//     Report that lists subtrees is passed to Repair;
//   - after a configuration update, calls Compare, then StopChanged with the old tree and StartChanged
//     with the new one;
//   - reads from the Journal what is running on this node, and continues from there after a restart. A
//     service that has been removed from cluster.conf is stopped with Undo. Host.Settle stops each
//     service once after a boot, and when the service is added.
//
// A vm resource inside a service has no agent. The function that a Runner uses to run agents must pass
// vm resources to the hypervisor instead.
package resource
