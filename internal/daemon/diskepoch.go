package daemon

import (
	"context"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/replica"
	"fangnetz/internal/rgmanager"
)

// EpochStore keeps the latest epoch on the quorum disk.
type EpochStore interface {
	// Epoch returns the highest epoch that any node has stored.
	Epoch(ctx context.Context) (uint64, error)
	// StoreEpoch writes this node's epoch. After a failure, the next heartbeat writes it.
	StoreEpoch(ctx context.Context, epoch uint64) error
	// SetOutdated says whether this node waits for newer state, and so has no use for the vote.
	// It does not block.
	SetOutdated(outdated bool)
}

// epochTimeout bounds one call of an EpochStore.
const epochTimeout = 2 * time.Second

// ReadDiskEpoch reads the epoch on the quorum disk. Answer: rgmanager.DiskEpoch.
type ReadDiskEpoch struct {
	On   cluster.NodeID
	Ring cluster.RingID
}

// Node is this node.
func (a ReadDiskEpoch) Node() cluster.NodeID { return a.On }

func (ReadDiskEpoch) String() string { return "read the epoch on the quorum disk" }

// requestDiskEpoch reads the quorum disk once per heartbeat while the manager waits for its epoch.
func (c *Core) requestDiskEpoch() {
	if m := c.replica.Manager(); c.InStep() && m.AwaitsDiskEpoch() && !c.now.Before(c.diskEpochAt) {
		c.diskEpochAt = c.now.Add(replica.HeartbeatInterval / 2)
		c.start(c.task(ReadDiskEpoch{c.local, m.Ring}, ""))
	}
}

func (x *Executor) readDiskEpoch(ctx context.Context, a ReadDiskEpoch) rgmanager.Event {
	if x.EpochStore == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	epoch, err := x.EpochStore.Epoch(ctx)
	if err != nil {
		x.Warn("cannot read the epoch on the quorum disk; retrying", "err", err)
		return nil
	}
	return rgmanager.DiskEpoch{Ring: a.Ring, Epoch: epoch}
}

// StoreDiskEpoch completes a Persist whose local record is durable. A failure blocks nothing:
// nodes that need the disk's vote lose it unless a later heartbeat stores the epoch.
func (x *Executor) StoreDiskEpoch(ctx context.Context, a Persist) {
	if !a.QuorumDisk || a.Latest() == 0 || x.EpochStore == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	if err := x.EpochStore.StoreEpoch(ctx, a.Latest()); err != nil {
		x.Warn("cannot write the epoch to the quorum disk yet", "err", err)
	}
}
