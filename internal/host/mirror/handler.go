package mirror

import (
	"context"
	"errors"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Verdict is the exit status of DRBD's fence-peer handler.
type Verdict int

// The values of Verdict. After the last two, DRBD marks the peer as outdated and resumes I/O.
const (
	Unmanaged    Verdict = 0 // the caller must decide
	Unchanged    Verdict = 1
	PeerOutdated Verdict = 4
	PeerDown     Verdict = 7
)

// FencePeer carries out facts.afterLoss. After an error, the caller must ask again.
func (k *Keeper) FencePeer(ctx context.Context, name string) (Verdict, error) {
	r, err := k.named(ctx, name)
	if errors.Is(err, errUndefined) || err == nil && !k.read(r).managed {
		return Unmanaged, nil
	} else if err != nil {
		return Unchanged, err
	}
	peer, failure := k.read(r).peer, ""
	var refusal *Reply
	for since, isOpen := time.Now(), false; ; {
		f, err := k.look(ctx, r)
		if err != nil {
			return Unchanged, err
		}
		f.used = f.used || isOpen && f.Primary
		switch f.afterLoss() {
		case nothing, refuse:
			return Unchanged, nil
		case peerIsDown:
			return PeerDown, nil
		case demote:
			isOpen = k.demoteUnused(ctx, r) != nil
			continue
		case listPeer:
			since, refusal = time.Now(), nil
			if err := k.listPeer(ctx, r, peer, f); err == nil {
				k.Log.Warn("the lost node's DRBD replica is recorded as stale; continuing with one copy", "resource", name)
				return PeerOutdated, nil
			}
			continue
		case await:
			since, refusal = time.Now(), nil
			k.awaitDown(ctx, peer, f)
			continue
		}
		reply, err := k.Cluster.Ask(ctx, peer, Request{Outdate, name})
		if err == nil && reply.Problem == "" {
			k.Log.Warn("the replication link is down; continuing with one copy", "resource", name)
			return PeerOutdated, nil
		} else if err == nil {
			refusal, err = &reply, errors.New(reply.Problem)
		}
		if isNew(&failure, err) {
			k.Log.Warn("the other node has not outdated its DRBD replica", "resource", name, "err", err)
		}
		if !f.Primary {
			return Unchanged, nil
		}
		due := func(f facts) bool { return mayFence(f.claim, refusal, k.Self < peer, time.Since(since)) }
		if due(f) && k.fence(ctx, r, peer, due) {
			return PeerDown, nil
		}
		isOpen = false
		_ = wait.Sleep(ctx, pause) // the next look fails if ctx has ended
	}
}

func (k *Keeper) demoteUnused(ctx context.Context, r *resource) error {
	return k.change(ctx, r, func(f facts) error {
		if f.used || k.isWritten(r) {
			return errInUse
		}
		return k.demote(ctx, r)
	})
}

// listPeer lists the peer's replica as stale, and waits a moment if that fails. A node without quorum does not hasten the
// fencing, because its next attempt can make that unnecessary.
func (k *Keeper) listPeer(ctx context.Context, r *resource, peer cluster.NodeID, f facts) error {
	if !f.present {
		return errors.Join(errors.New("no quorum"), wait.Sleep(ctx, pause))
	}
	err := k.Cluster.ListStale(ctx, peer, r.name)
	if err != nil {
		k.Log.Warn("cannot record that the lost node's DRBD replica is stale", "resource", r.name, "err", err)
		k.awaitDown(ctx, peer, f)
	}
	return err
}

// awaitDown waits a moment. Only a node whose data could replace the peer's hastens the fencing.
func (k *Keeper) awaitDown(ctx context.Context, peer cluster.NodeID, f facts) {
	ctx, cancel := context.WithTimeout(ctx, 4*pause)
	defer cancel()
	if f.data() != cluster.ReplicaCurrent || k.Cluster.AwaitDown(ctx, peer) != nil {
		<-ctx.Done()
	}
}

// fence fences a member if the resource still waits for it and the fencing is still due, and reports whether that has succeeded.
func (k *Keeper) fence(ctx context.Context, r *resource, peer cluster.NodeID, due func(facts) bool) bool {
	k.fencing <- struct{}{}
	defer func() { <-k.fencing }()
	f, err := k.look(ctx, r)
	if waits := f.Primary && f.Suspended && !f.Connected; err != nil || !waits || f.peer != Member || !due(f) {
		return false
	}
	err = k.Cluster.Fence(ctx, peer)
	if err != nil {
		k.Log.Error("cannot fence the peer of a DRBD resource", "resource", r.name, "err", err)
		_ = wait.Sleep(ctx, roundInterval) // the caller notices the end of ctx
	}
	return err == nil
}
