package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/sys/wait"
)

const (
	// keyRetry is the pause after an automatic key change that has not activated its key.
	keyRetry = 10 * time.Minute
	// keyWaitTime is how long a request waits for the maintenance mode of such a change.
	keyWaitTime = 30 * time.Second
)

// replaceExposedKey changes a key that outsiders know, as soon as all nodes are members, so that none misses the new
// key. The lowest node replaces a key that is derived from the cluster name. A revoked key is replaced by the node that
// has recorded the revocation.
func (r *keyRotation) replaceExposedKey(ctx context.Context) {
	for pause := keyPollInterval; wait.Sleep(ctx, pause) == nil; {
		pause = keyPollInterval
		kept, waiting, err := r.keyring.Sums()
		if err != nil || !r.exposed(kept) {
			continue
		}
		due, stored := false, waiting != "" && !r.keyring.Revoked(waiting)
		r.query(ctx, func() {
			awaitsFullStop := stored && r.core.MaintenanceRefusal() != "" // DLM allows no change online
			due = r.canReplaceKey() && (kept != "" || r.core.View().Members[0] == r.self) && r.conf().Totem.SecAuth && !awaitsFullStop
		})
		if !due {
			continue
		}
		// After a stop of all nodes, corosync may already use the pending key, which a change would overwrite.
		_, unkept := r.keyring.Keep()
		if kept, _, err := r.keyring.Sums(); err == nil && unkept == nil && r.exposed(kept) { // the poll may have kept it first
			_, err := r.changeKey(ctx, wire.Genkey{}, true) // it logs its result
			if !errors.Is(err, &wire.Refusal{Code: wire.Busy}) {
				pause = keyRetry
			}
		}
	}
}

// exposed reports whether the persistent key with this sum is derived or revoked.
func (r *keyRotation) exposed(kept string) bool { return kept == "" || r.keyring.Revoked(kept) }

// canReplaceKey reports whether an automatic key change would disturb nothing. It runs on the loop.
func (r *keyRotation) canReplaceKey() bool {
	m := r.core.Manager()
	return m != nil && m.CanReplaceKey()
}

// revokeKey changes the key now if it can, and otherwise leaves that to replaceExposedKey.
func (r *keyRotation) revokeKey(ctx context.Context) (wire.GenkeyAnswer, error) {
	if err := r.keyring.Revoke(); err != nil {
		return wire.GenkeyAnswer{}, fmt.Errorf("cannot revoke the corosync key: %w", err)
	}
	later := wire.GenkeyAnswer{File: r.keyring.File(), Postponed: "cmand waits until all nodes are members, maintenance mode is off, and no operation is in progress"}
	waits := true
	r.query(ctx, func() { waits = !r.canReplaceKey() && r.conf().Totem.SecAuth }) // without secauth, changeKey refuses
	if waits {
		return later, nil
	}
	a, err := r.changeKey(ctx, wire.Genkey{}, true)
	if errors.Is(err, &wire.Refusal{Code: wire.Busy}) {
		return later, nil
	}
	return a, err
}

// awaitKeyChange delays a request that the maintenance mode of an automatic key change would refuse.
func (l *link) awaitKeyChange(ctx context.Context) {
	changing := false
	check := func() {
		m := l.core.Manager()
		ending := m != nil && m.Switch != nil && m.Switch.Request.Brief
		changing = ending || m != nil && m.Maintenance.Brief
	}
	for end := time.Now().Add(keyWaitTime); l.query(ctx, check) && changing && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond)
	}
}
