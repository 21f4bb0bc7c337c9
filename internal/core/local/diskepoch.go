package local

import (
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// ReadDiskEpoch is the task that reads the epoch on the quorum disk. Its result is rgmanager.DiskEpoch.
type ReadDiskEpoch struct {
	On      cluster.NodeID
	Ring    cluster.RingID
	Quorate bool
}

// Node returns the node that runs the task.
func (a ReadDiskEpoch) Node() cluster.NodeID { return a.On }

func (ReadDiskEpoch) String() string { return "read the epoch on the quorum disk" }

// requestDiskEpoch reads the quorum disk once per heartbeat while the manager waits for its epoch.
func (c *Core) requestDiskEpoch() {
	if m := c.replica.Manager(); c.InStep() && c.persisting == 0 && m.AwaitsDiskEpoch() && !c.now.Before(c.diskEpochAt) {
		c.diskEpochAt = c.now.Add(replica.HeartbeatInterval / 2)
		c.start(c.task(ReadDiskEpoch{c.local, m.Ring, m.Quorate}, ""))
	}
}

// reportStoreFailure multicasts that this node could not store the intent or a VM record. The node may then
// not form a cluster by itself, because its stored state is incomplete.
func (c *Core) reportStoreFailure() {
	if c.InStep() && c.replica.Manager().CountsAsComplete(c.local) {
		c.multicast(rgmanager.StoreFailed{Node: c.local})
	}
}
