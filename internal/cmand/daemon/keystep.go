package daemon

import (
	"context"
	"crypto/hpke"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// newKey is a member's state for a key that is being distributed. The loop owns it.
type newKey struct {
	id      string
	from    cluster.NodeID // the initiator
	members cluster.NodeIDs
	private hpke.PrivateKey
	stored  cluster.NodeIDs // members that have stored the key so far
	steps   series          // orders this node's disk operations
	since   time.Time
}

// stale reports whether the distribution should have ended long ago. This node may have missed the end,
// because a replica passes on no asides while it waits for a snapshot.
func (k *newKey) stale() bool { return time.Since(k.since) > 4*keyRound }

// receiveKeyMessage processes the asides of a key change. It runs on the loop.
func (r *keyRotation) receiveKeyMessage(ctx context.Context, from cluster.NodeID, what *unreplicated) {
	if r.keyring == nil {
		return
	}
	if s := what.KeyStep; s != nil {
		r.takeStep(ctx, from, *s)
	}
	if a := what.KeyDone; a != nil {
		if k := r.pending; k != nil && k.id == a.ID && a.Do == keyStore && a.Problem == "" {
			if k.stored = k.stored.With(from); len(k.stored) == len(k.members) {
				r.pending = nil
			}
		}
		r.answered(keyAnswer{from, *a})
	}
	if q := what.KeyLeft; q != nil && from != r.self && r.pending == nil {
		r.wg.Go(func() {
			// After an error no answer is sent, and the sender asks again later.
			if kept, waiting, err := r.keyring.Sums(); err == nil {
				r.broadcastUnreplicated(ctx, unreplicated{KeyFound: &keyFound{from, q.Sum, q.Sum == kept || q.Sum == waiting}})
			}
		})
	}
	if f := what.KeyFound; f != nil && f.To == r.self {
		r.known = true
		if !f.Has && r.pending == nil {
			r.wg.Go(func() { r.dropKey(f.Sum) })
		}
	}
}

func (r *keyRotation) answered(a keyAnswer) {
	if w := r.wait; w != nil && w.id == a.ID && w.do == a.Do {
		select {
		case w.answers <- a:
		default: // the initiator already has all the answers that it needs
		}
	}
}

// takeStep performs a step for the initiator of a key change. It runs on the loop.
func (r *keyRotation) takeStep(ctx context.Context, from cluster.NodeID, s keyStep) {
	done := func(public []byte, err error) {
		a := keyDone{ID: s.ID, Do: s.Do, Public: public}
		if err != nil {
			a.Problem = err.Error()
		}
		r.broadcastUnreplicated(ctx, unreplicated{KeyDone: &a})
	}
	k := r.pending
	switch {
	case s.Do == keyOffer && s.Members.Has(r.self):
		switching := r.change != nil && time.Since(r.change.since) < keyHeld
		if switching || k != nil && !k.stale() {
			r.wg.Go(func() { done(nil, errOnItsWay) })
			return
		}
		kem, _, _ := keySuite()
		private, err := kem.GenerateKey()
		if err != nil {
			r.wg.Go(func() { done(nil, err) })
			return
		}
		r.pending, r.known = &newKey{id: s.ID, from: from, members: s.Members, private: private, since: time.Now()}, true
		r.change = &keyChange{id: s.ID, from: from, since: time.Now()}
		r.wg.Go(func() { done(private.PublicKey().Bytes(), nil) })
	case s.Do == keyStore && k != nil && k.id == s.ID:
		k.steps.run(&r.wg, func() {
			_, kdf, aead := keySuite()
			key, err := hpke.Open(k.private, kdf, aead, []byte(s.ID), s.Sealed[r.self])
			if err == nil {
				err = r.keyring.Store(key)
			}
			done(nil, err)
		})
	case s.Do == keyDrop && k != nil && k.id == s.ID:
		r.pending = nil
		k.steps.run(&r.wg, func() { r.dropKey(s.Sum) })
	case s.Do == keyDrop:
		r.wg.Go(func() { r.dropKey(s.Sum) })
	default:
		r.takeSwitchStep(ctx, from, s, done)
	}
}

// dropKey removes the pending key if it has this sum.
func (r *keyRotation) dropKey(sum string) {
	_, waiting, err := r.keyring.Sums()
	if err == nil && (waiting == "" || waiting != sum) {
		return
	}
	if err == nil {
		err = r.keyring.Drop()
	}
	if err != nil {
		r.log.Error("cannot remove the corosync key of an aborted key change", "file", r.keyring.File(), "err", err)
		return
	}
	r.log.Warn("corosync key change aborted: not all members stored the key")
}

// keyViewed processes a view, on the loop. A step does not wait for a member that has left. A new key is
// dropped if its initiator leaves before all members have stored it. All members reach the same decision,
// because the answers are delivered in the same order.
func (r *keyRotation) keyViewed(v cluster.View) {
	if c := r.change; c != nil && c.confirmed == nil && !v.Members.Has(c.from) {
		r.change = nil
	}
	if w := r.wait; w != nil {
		for _, id := range w.members {
			if !v.Members.Has(id) {
				r.answered(keyAnswer{id, keyDone{ID: w.id, Do: w.do, Problem: "its cmand has stopped or is restarting"}})
			}
		}
	}
	if k := r.pending; k != nil && !v.Members.Has(k.from) {
		r.pending = nil
		k.steps.run(&r.wg, func() {
			_, waiting, _ := r.keyring.Sums() // dropKey repeats the call, and logs the error
			r.dropKey(waiting)
		})
	}
}

// mindKeys periodically checks whether to keep or drop this node's pending corosync key. A key that corosync
// uses becomes permanent once all nodes are members, or once this node has had uninterrupted quorum for
// `keyAlone`. The pending key is dropped if a restarted cmand learns that another member lacks the key.
func (r *keyRotation) mindKeys(ctx context.Context) {
	if r.keyring == nil {
		return
	}
	// Wait only for the nodes that are configured at this point. A node that is added later cannot join
	// without a copy of the permanent key file.
	original := map[string]bool{}
	if !r.query(ctx, func() {
		for _, n := range r.conf().Nodes {
			original[n.Name] = true
		}
	}) {
		return
	}
	r.wg.Go(func() { r.replaceExposedKey(ctx) })
	var quorate time.Time // when quorum was first seen; zero without quorum
	for wait.Sleep(ctx, keyPollInterval) == nil {
		_, waiting, err := r.keyring.Sums()
		if waiting == "" || err != nil {
			continue
		}
		all, known, now := false, false, time.Now()
		if !r.query(ctx, func() {
			v := r.core.View()
			all = !slices.ContainsFunc(r.conf().Nodes, func(n conf.Node) bool { return original[n.Name] && !v.Members.Has(n.ID) })
			switch {
			case !v.Quorate:
				quorate = time.Time{}
			case quorate.IsZero():
				quorate = now
			}
			known = r.known || r.pending != nil
		}) {
			return
		}
		if all || !quorate.IsZero() && now.Sub(quorate) >= keyAlone {
			switch kept, err := r.keyring.Keep(); {
			case err != nil:
				r.log.Error("cannot write the active corosync key", "file", r.keyring.File(), "err", err)
			case kept:
				r.log.Info("the new corosync key is active", "file", r.keyring.File())
				continue
			}
		}
		if !known {
			r.broadcastUnreplicated(ctx, unreplicated{KeyLeft: &keyLeft{waiting}})
		}
	}
}
