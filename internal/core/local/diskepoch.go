package local

import (
	"time"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// ReadDiskEpoch is the task that reads the epoch on the quorum disk. Its result is rgmanager.DiskEpoch.
type ReadDiskEpoch struct {
	On          cluster.NodeID
	Ring        cluster.RingID
	Quorate     bool
	WithoutVote bool // the stamp counts even if this node does not cast the disk's vote
	Last        bool // a failure is reported, and ends the wait
}

// Node returns the node that runs the task.
func (a ReadDiskEpoch) Node() cluster.NodeID { return a.On }

func (ReadDiskEpoch) String() string { return "read the epoch on the quorum disk" }

// requestDiskEpoch starts a read of the quorum disk while the manager waits for the epoch stored there. Reads
// start at least half a heartbeat interval apart. Members that can do without the disk try for one lease, which
// outlasts a path failover.
func (c *Core) requestDiskEpoch() {
	m := c.replica.Manager()
	optional := c.InStep() && m.Stale.ByStamp == epoch.ReadDisk
	if !optional {
		c.stampBy = time.Time{}
	} else if c.stampBy.IsZero() {
		c.stampBy, c.diskEpochAt = c.now.Add(c.Conf().QuorumDisk.Lease), c.now
	}
	if c.InStep() && c.persisting == 0 && m.AwaitsDiskEpoch() && !c.now.Before(c.diskEpochAt) {
		c.diskEpochAt = c.now.Add(replica.HeartbeatInterval / 2)
		c.start(c.task(ReadDiskEpoch{On: c.local, Ring: m.Ring, Quorate: m.Quorate, WithoutVote: optional, Last: optional && c.now.After(c.stampBy)}, ""))
	}
}

func (c *Core) noteStoredSerial() {
	if m := c.replica.Manager(); m != nil && m.WritesEpochStamp() {
		c.storedSerial = max(c.storedSerial, m.StoredSerial())
	}
}

// StoredSerial returns the highest rgmanager.Manager.StoredSerial so far. That value falls while a node rejoins, so a
// periodic reading could miss it.
func (c *Core) StoredSerial() rgmanager.Time { return c.storedSerial }

// QuorateIn returns the sequence number of the ring in which this node's manager has quorum, or 0.
func (c *Core) QuorateIn() uint64 {
	if m := c.replica.Manager(); m != nil && m.Quorate {
		return m.Ring.Seq
	}
	return 0
}

// reportStoreFailure multicasts that this node could not store a VM record or the administrators' settings
// (rgmanager.Intent). The node must then not form a cluster by itself, because its stored state is incomplete.
func (c *Core) reportStoreFailure() {
	if c.InStep() && c.replica.Manager().CountsAsComplete(c.local) {
		c.multicast(rgmanager.StoreFailed{Node: c.local})
	}
}
