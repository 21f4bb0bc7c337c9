// Package cluster defines the data types that all parts of Fangnetz share: node IDs, service states and
// flags, request results, the status that clustat prints, and the ordered messages and membership changes
// that the nodes receive. It also holds the exact texts that Red Hat Cluster Suite (RHCS) printed for these
// types. It contains no decision logic.
package cluster

import (
	"slices"
	"strconv"
)

// NodeID is the nodeid of a clusternode. 0 means no node; clustat also shows 0 as the ID of a quorum
// device.
type NodeID uint32

func (id NodeID) String() string { return strconv.FormatUint(uint64(id), 10) }

// NeedsFullStop is the end of every message about a setting that corosync reads only at startup.
const NeedsFullStop = "takes effect only when all nodes have been stopped: stop the cluster, copy the file to every node, then start the cluster"

// NodeIDs is a sorted set of node IDs.
type NodeIDs []NodeID

// Has reports whether id is in the set.
func (s NodeIDs) Has(id NodeID) bool {
	_, ok := slices.BinarySearch(s, id)
	return ok
}

// With returns the set with id added; s is not changed.
func (s NodeIDs) With(id NodeID) NodeIDs {
	i, ok := slices.BinarySearch(s, id)
	if ok {
		return s
	}
	return slices.Insert(slices.Clone(s), i, id)
}

// Without returns the set with id removed; s is not changed.
func (s NodeIDs) Without(id NodeID) NodeIDs {
	i, ok := slices.BinarySearch(s, id)
	if !ok {
		return s
	}
	return slices.Delete(slices.Clone(s), i, i+1)
}
