package daemon

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// dlmRejoinTimeout is how long DLM may wait for a cluster member before that member is fenced.
// DLM cancels its request when the member's dlm_controld rejoins without locks.
const dlmRejoinTimeout = 30 * time.Second

// FenceForDLM requests the fencing of a node and returns nil once DLM may release that node's locks. If
// r.Peer is set, it only waits until that DRBD peer is down.
func (d *Daemon) FenceForDLM(ctx context.Context, r wire.DLMFenceRequest) error {
	if r.Peer != 0 {
		return d.awaitDown(ctx, r.Peer)
	}
	changed, known := make(chan struct{}, 1), false
	if !d.query(ctx, func() { d.watchers[changed], known = true, d.conf().NodeByID(r.Node) != nil }) {
		return errStopping
	}
	defer d.query(context.WithoutCancel(ctx), func() { delete(d.watchers, changed) })
	if !known || r.Node == d.self {
		return &wire.Refusal{Code: wire.UnknownNode, Message: fmt.Sprintf("node ID %d is not another node in cluster.conf", r.Node)}
	}
	// corosync delivers this request after the node failure that DLM saw. The state that is read below
	// therefore already reflects that failure.
	err := d.requestDLMFence(ctx, r.Node, 0)
	timeout := time.NewTicker(dlmRejoinTimeout)
	defer timeout.Stop()
	var member uint64 // identifies the node's cmand process while the node runs or starts DLM; otherwise 0
	var last rgmanager.LockHolder
	overdue := false // member and last have not changed for dlmRejoinTimeout
	for err == nil {
		holder, incarnation := d.lockHolder(ctx, r.Node)
		if incarnation != member || holder != last {
			member, last, overdue = incarnation, holder, false
			timeout.Reset(dlmRejoinTimeout)
		}
		switch {
		case holder == rgmanager.HolderReleased && (member == 0 || overdue):
			d.log.Info("DLM may release the locks of a failed node", "node", r.Node)
			return nil
		case holder == rgmanager.HolderUnfenced:
			err = d.requestDLMFence(ctx, r.Node, 0)
			continue
		}
		select {
		case <-changed:
		case <-timeout.C:
			if overdue = true; holder != rgmanager.HolderReleased { // a member that never ran DLM is not evicted
				err = d.requestDLMFence(ctx, r.Node, member)
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-d.stopped:
			err = errStopping
		}
	}
	return err
}

// lockHolder returns whether a node may hold DLM locks. If the node runs DLM or is about to, it also returns
// the node's incarnation, which identifies one run of its cmand. FenceForDLM then waits for DLM to cancel its
// fencing request instead of answering it, because dlm_controld evicts a node that joins while the answer is in
// transit.
func (d *Daemon) lockHolder(ctx context.Context, id cluster.NodeID) (holder rgmanager.LockHolder, incarnation uint64) {
	d.query(ctx, func() {
		if m := d.core.Manager(); m != nil {
			holder = m.LockHolder(id)
			starts := holder == rgmanager.HolderReleased && !m.KnownDown(id) && m.Storage(id).State == cluster.StorageStarting
			if holder == rgmanager.HolderMember || starts {
				incarnation = m.Incarnation(id)
			}
		}
	})
	return holder, incarnation
}

func (d *Daemon) requestDLMFence(ctx context.Context, node cluster.NodeID, evict uint64) error {
	r, err := d.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.DLMFenceRequested{ID: id, From: d.self, Node: node, At: now(), Evict: evict}
	})
	if err == nil && r.Result != cluster.Success {
		return &wire.Refusal{Code: wire.NoQuorum, Message: cmp.Or(r.Problem, r.Result.String())}
	}
	return err
}

// pauseDLM applies local.Core.PausesDLM. An earlier cmand may have left dlm_controld paused.
func (d *Daemon) pauseDLM(ctx context.Context) {
	for paused, known := false, false; wait.Sleep(ctx, wait.Aligned(time.Second)) == nil; {
		var pause, decided bool
		if d.query(ctx, func() { pause, decided = d.core.PausesDLM() }); !decided || known && pause == paused {
			continue
		}
		if err := d.o.Storage.Host.PauseDLM(pause); err != nil {
			d.log.Warn("cannot signal dlm_controld", "pause", pause, "err", err)
			continue
		}
		if paused, known = pause, true; pause {
			d.log.Warn("pausing dlm_controld; if the network was split, only one side's nodes continue, and the others are fenced")
		}
	}
}
