package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// corosync 3.1 changes the key when a reload finds that its key file has changed. Each node loads the new
// key, starts to use it, and discards the old one, without waiting for the other nodes (exec/cfg.c). A node
// that misses a packet meanwhile can drop out of the membership for some seconds. The switch therefore runs
// in maintenance mode, where a brief loss of membership stops no VM.

const (
	keyPause = 2 * time.Second // pause between attempts
	// keyFallback is how long a member that has loaded the key waits before it reloads corosync
	// itself. The initiator may have failed, or the member may have missed the reload.
	keyFallback = 2 * keyRound
	keySettle   = 2 * time.Minute  // timeout for all members to confirm the new key
	keyHeld     = 10 * time.Minute // after this time, a change counts as abandoned
)

// keyChange is the key change in progress. No other can begin between the steps keyOffer and keyEnd.
// The event loop owns it.
type keyChange struct {
	id        string
	from      cluster.NodeID
	since     time.Time
	confirmed chan struct{} // signaled by the step keyKeep; nil until the step keyLoad; has capacity 1
}

// switchKey activates a key that all members have stored. If activation is not safe, the key stays stored,
// and `postponed` gives the reason. After an error, any maintenance mode that it has entered stays on.
func (r *keyRotation) switchKey(ctx context.Context, s keyStep, members cluster.NodeIDs, brief bool) (postponed string, err error) {
	st, err := r.status(ctx)
	if err != nil {
		return err.Error(), nil
	}
	if slices.ContainsFunc(st.Members, func(m cluster.Member) bool { return m.Storage != nil && len(m.Storage.Lockspaces) > 0 }) {
		return "DLM lockspaces exist, and DLM would not survive a brief loss of membership during the change", nil
	}
	if err := r.steps(ctx, members, s, keyStage); err != nil {
		return err.Error(), nil
	}
	suspend := len(members) > 1 && st.Manager.Maintenance != cluster.InMaintenance
	if suspend {
		if err := r.setMaintenance(ctx, cluster.MaintenanceOn, brief); err != nil {
			if now, _ := r.status(ctx); now.Manager.Maintenance == cluster.InMaintenance {
				return "", fmt.Errorf("the new key is stored but not active: %w", err)
			}
			return "cannot enter maintenance mode: " + err.Error(), nil
		}
	}
	if postponed = r.outsider(ctx, members); postponed == "" {
		if err := r.reloadMembers(ctx, s, members); err != nil {
			advice := "leave maintenance mode on until clustat shows all nodes"
			if brief {
				advice = "maintenance mode ends within three minutes, and a node that is then offline is fenced"
			}
			return "", fmt.Errorf("not all members have confirmed the new key: %w; %s; "+
				"on a node that stays offline, run: cp %s%s /run/cluster/authkey; corosync-cfgtool -R", err, advice, r.keyring.File(), conf.PendingKeySuffix)
		}
	}
	if !suspend {
		return postponed, nil
	}
	if st, err = r.status(ctx); err == nil && len(st.Fencing) > 0 {
		err = fmt.Errorf("%s is unreachable and would be fenced", r.nameOf(ctx, st.Fencing[0].Node))
	}
	if err == nil {
		err = r.setMaintenance(ctx, cluster.MaintenanceOff, brief)
	}
	if err != nil {
		return postponed, fmt.Errorf("the new key is distributed, but maintenance mode is still on: %w; check clustat, then run clusvcadm --maintenance off", err)
	}
	return postponed, nil
}

// outsider describes a node that runs corosync and has not received the key, or returns "".
func (r *keyRotation) outsider(ctx context.Context, members cluster.NodeIDs) string {
	st, err := r.status(ctx)
	if err != nil {
		return err.Error()
	}
	for _, m := range st.Members {
		if m.Online && !m.QuorumDevice && !members.Has(m.ID) {
			return m.Name + " is online and has not received the key"
		}
	}
	return ""
}

// setMaintenance turns maintenance mode on or off. It retries after a temporary refusal, for example while a
// service is starting.
func (r *keyRotation) setMaintenance(ctx context.Context, verb cluster.Verb, brief bool) error {
	for deadline := time.Now().Add(keyRound); ; {
		a, err := r.act(ctx, wire.Action{Verb: verb, Brief: brief})
		if err != nil || a.Result == cluster.Success {
			return err
		}
		if a.Result != cluster.TryAgain || !retryUntil(ctx, deadline) {
			return errors.New(cmp.Or(a.Problem, a.Result.String()))
		}
	}
}

// reloadMembers makes corosync use the new key on all members. It never goes back to the old
// key, because a member that does not answer may have switched.
func (r *keyRotation) reloadMembers(ctx context.Context, s keyStep, members cluster.NodeIDs) error {
	for deadline := time.Now().Add(keySettle); ; {
		err := r.steps(ctx, members, s, keyLoad)
		if err == nil {
			err = r.keyring.Reload(ctx)
		}
		if err == nil {
			// keyConfirm is a barrier. A member may answer it before corosync has delivered that member's
			// key switch message, but answers keyKeep only afterwards.
			err = r.steps(ctx, members, s, keyConfirm, keyKeep)
		}
		if err == nil || !retryUntil(ctx, deadline) {
			return err
		}
	}
}

// retryUntil pauses, and reports whether there is time for another attempt.
func retryUntil(ctx context.Context, deadline time.Time) bool {
	return wait.Sleep(ctx, keyPause) == nil && time.Now().Before(deadline)
}

func (r *keyRotation) steps(ctx context.Context, members cluster.NodeIDs, s keyStep, names ...string) error {
	for _, s.Do = range names {
		if _, err := r.step(ctx, members, s); err != nil {
			return err
		}
	}
	return nil
}

// takeSwitchStep does a member's part of the switch. It runs on the loop. Every step can safely be repeated,
// even if cmand was restarted in between.
func (r *keyRotation) takeSwitchStep(ctx context.Context, from cluster.NodeID, s keyStep, done func([]byte, error)) {
	current := r.change != nil && r.change.id == s.ID
	switch s.Do {
	case keyStage:
		r.wg.Go(func() { done(nil, r.keyring.Stage(s.Sum)) })
	case keyLoad:
		if !current || r.change.confirmed == nil {
			change := &keyChange{s.ID, from, time.Now(), make(chan struct{}, 1)}
			r.change = change
			r.wg.Go(func() { r.reloadUnlessConfirmed(ctx, change) })
		}
		r.wg.Go(func() { done(nil, r.keyring.Load(s.Sum)) })
	case keyConfirm:
		r.wg.Go(func() { done(nil, nil) })
	case keyKeep:
		if current {
			wait.Wake(r.change.confirmed)
		}
		r.wg.Go(func() { done(nil, r.keepKey(s.Sum)) })
	case keyEnd:
		if current {
			r.change = nil
		}
		if from == r.self {
			r.answered(keyAnswer{from, keyDone{ID: s.ID, Do: s.Do}})
		}
	}
}

func (r *keyRotation) reloadUnlessConfirmed(ctx context.Context, change *keyChange) {
	select {
	case <-change.confirmed:
	case <-ctx.Done():
	case <-time.After(keyFallback):
		r.log.Warn("the key change was not confirmed; reloading corosync; check with clustat whether maintenance mode is still on")
		if err := r.keyring.Reload(ctx); err != nil {
			r.log.Error("cannot activate the new corosync key", "err", err)
		}
		r.query(ctx, func() {
			if r.change == change {
				r.change = nil
			}
		})
	}
}

func (r *keyRotation) keepKey(sum string) error {
	_, err := r.keyring.Keep()
	kept, _, sumErr := r.keyring.Sums()
	// Check the file and not the result of Keep, because mindKeys may already have made the key permanent.
	if kept == sum {
		return nil
	}
	return cmp.Or(err, sumErr, fmt.Errorf("%s does not contain the new key", r.keyring.File()))
}
