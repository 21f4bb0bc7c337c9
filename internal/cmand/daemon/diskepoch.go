package daemon

import (
	"context"
	"errors"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// EpochStore keeps the cluster's stamp on the quorum disk. The stamp holds the latest epoch (the sequence
// number of a quorum), from which a node learns whether its stored state is current.
type EpochStore interface {
	// Epoch returns the latest stamp that any node has stored. The stamp is also valid with cluster.ErrNoVote.
	Epoch(ctx context.Context) (cluster.EpochStamp, error)
	// StoreEpoch writes this node's stamp. If that fails, the next disk heartbeat writes it.
	StoreEpoch(ctx context.Context, stamp cluster.EpochStamp) error
	// RaiseSerial has a later disk heartbeat raise the stamp's serial. It does not block.
	RaiseSerial(serial int64)
	// SetQuorateIn tells the disk the result of local.Core.QuorateIn. It does not block.
	SetQuorateIn(ring uint64)
}

// epochTimeout bounds StoreEpoch, which holds up the writes to the state directory. Epoch has the lease as its timeout.
const epochTimeout = 2 * time.Second

func (x *Executor) readDiskEpoch(ctx context.Context, a local.ReadDiskEpoch) rgmanager.Event {
	stamp, err := x.EpochStore.Epoch(ctx)
	if err == nil || a.WithoutVote && errors.Is(err, cluster.ErrNoVote) {
		return rgmanager.DiskEpoch{Ring: a.Ring, Epoch: stamp.Epoch, Missed: stamp.Missed, Serial: stamp.Serial}
	}
	if a.Last {
		return rgmanager.DiskEpoch{Ring: a.Ring, Unreadable: true}
	}
	// With quorum, no warning is needed, because the status of the quorum device shows the problem.
	if !a.Quorate {
		x.Warn("cannot read the epoch on the quorum disk; retrying", "err", err)
	}
	return nil
}

// StoreDiskEpoch writes a new epoch to the quorum disk, after it has been stored durably on the local disk.
// A failure only delays the acknowledgement of requests. Nodes that need the disk's vote lose that vote
// unless a later disk heartbeat succeeds.
func (x *Executor) StoreDiskEpoch(ctx context.Context, a local.Persist) {
	if !a.QuorumDisk || a.Latest() == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, epochTimeout)
	defer cancel()
	if err := x.EpochStore.StoreEpoch(ctx, a.EpochStamp()); err != nil {
		x.Warn("cannot write the epoch to the quorum disk yet", "err", err)
	}
}
