package daemon

import (
	"context"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// EpochStore keeps the cluster's stamp on the quorum disk.
type EpochStore interface {
	// Epoch returns the latest stamp that any node has stored.
	Epoch(ctx context.Context) (cluster.Stamp, error)
	// StoreEpoch writes this node's stamp. After a failure, the next heartbeat writes it.
	StoreEpoch(ctx context.Context, stamp cluster.Stamp) error
}

// epochTimeout bounds one call of an EpochStore.
const epochTimeout = 2 * time.Second

func (x *Executor) readDiskEpoch(ctx context.Context, a local.ReadDiskEpoch) rgmanager.Event {
	if x.EpochStore == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	stamp, err := x.EpochStore.Epoch(ctx)
	if err == nil {
		return rgmanager.DiskEpoch{Ring: a.Ring, Epoch: stamp.Epoch, Missed: stamp.Missed}
	}
	if !a.Quorate { // otherwise the status of the device shows the problem
		x.Warn("cannot read the epoch on the quorum disk; retrying", "err", err)
	}
	return nil
}

// StoreDiskEpoch completes a Persist whose local record is durable. A failure delays only
// acknowledgements. Nodes that need the disk's vote lose it unless a later heartbeat succeeds.
func (x *Executor) StoreDiskEpoch(ctx context.Context, a local.Persist) {
	if !a.QuorumDisk || a.Latest() == 0 || x.EpochStore == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	if err := x.EpochStore.StoreEpoch(ctx, a.Stamp()); err != nil {
		x.Warn("cannot write the epoch to the quorum disk yet", "err", err)
	}
}
