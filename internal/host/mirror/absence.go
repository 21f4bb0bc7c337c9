package mirror

import (
	"context"
	"time"

	"fangnetz/internal/host/drbd"
)

// maxAbsence returns the longest time outside a quorum after which a disconnected replica is still trusted. The peer
// waits longer for this node's watchdog. The minimum covers a restart of cmand.
func (k *Keeper) maxAbsence() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return max(30*time.Second, k.inventory.Config.Outage().Limit)
}

// devices reads DRBD's state, and applies facts.doubts to all resources.
func (k *Keeper) devices(ctx context.Context) ([]drbd.Device, error) {
	asked := time.Now()
	k.reading.Lock()
	defer k.reading.Unlock()
	if k.readAt.After(asked) { // after the loss of a link, all resources ask at once
		return k.latest, nil
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	began := time.Now()
	devices, err := k.System.Devices(ctx)
	if err != nil {
		return nil, err
	}
	if k.readAt.IsZero() {
		k.presentAt = k.System.TrustedAt()
	}
	wasAbsent, anyDoubt := time.Since(k.presentAt).Abs() > k.maxAbsence(), false
	for _, r := range k.where(func(r *resource) bool { return wasAbsent || r.doubted }) {
		doubted := k.factsOf(ctx, r, devices).doubts(wasAbsent)
		k.update(r, func() { r.doubted, anyDoubt = doubted, anyDoubt || doubted && r.managed })
	}
	if k.Cluster.View(ctx, 0, nil).Present {
		if k.presentAt = began; !anyDoubt {
			k.System.SetTrusted(true)
		}
	}
	k.latest, k.readAt = devices, began
	return devices, nil
}

// Leave is called after this node has left the cluster. At a shutdown of the host it takes the resources down, so that
// the peer's guests do not wait until DRBD misses this node. Otherwise the replication continues.
func (k *Keeper) Leave(ctx context.Context, hostShutsDown bool) {
	managed := k.where(isManaged)
	if len(managed) > 0 {
		k.System.SetTrusted(false)
	}
	if !hostShutsDown {
		return
	}
	// DRBD refuses while a guest on either node needs this disk.
	if err := each(ctx, managed, func(ctx context.Context, r *resource) error { return k.admin(ctx, r, "down") }); err != nil {
		k.Log.Warn("cannot take DRBD down before the shutdown", "err", err)
	}
}
