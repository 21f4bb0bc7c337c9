package daemon

import (
	"context"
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

// replaceDerivedKey gives a random key to a cluster that has started from copied files, whose key is a hash of its name.
// The lowest node does that when all nodes are members, so that none misses the key.
func (r *keyRotation) replaceDerivedKey(ctx context.Context) {
	for pause := keyPollInterval; wait.Sleep(ctx, pause) == nil; {
		pause = keyPollInterval
		kept, waiting, err := r.keyring.Sums()
		if kept != "" || err != nil {
			continue
		}
		due := false
		r.query(ctx, func() {
			m, members := r.core.Manager(), r.core.View().Members
			awaitsFullStop := waiting != "" && r.core.MaintenanceRefusal() != "" // DLM allows no change online
			due = m != nil && m.CanReplaceKey() && members[0] == r.self && r.conf().Totem.SecAuth && !awaitsFullStop
		})
		if !due {
			continue
		}
		// After a stop of all nodes, corosync may already use the pending key, which a change would overwrite.
		_, unkept := r.keyring.Keep()
		if kept, _, err := r.keyring.Sums(); kept == "" && err == nil && unkept == nil { // the poll may have kept it first
			r.changeKey(ctx, wire.Genkey{}, true) // it logs its result
			pause = keyRetry
		}
	}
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
