// Package placement chooses the best eligible node for a service.
//
// Placement has two stages. Fit and Rate filter the nodes and give each a Score. Start then ranks the nodes
// for an automatic start, which only considers nodes with the score Best. Move ranks them for a migration or
// relocation, which accepts any allowed node.
//
// The rules are those of RHCS (docs/dev/rhcs/rgmanager.md, "Failover domains and choice of node"), extended by node
// health, memory and anti-affinity. The package reads facts about the nodes and performs no actions.
package placement
