package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// connectTime is how long a start waits for DRBD to connect or to notice a dead peer. It tries either every ten seconds.
const connectTime = 15 * time.Second

// Promote makes this node the Primary for a VM that is about to open the given images. The caller must call `opened`
// after that attempt, even after an error.
func (k *Keeper) Promote(ctx context.Context, vm string, images []string) (opened func(), _ error) {
	all, err := k.resourcesOf(ctx, vm, images, true)
	if err != nil {
		return func() {}, err
	}
	return k.hold(all), each(ctx, all, k.promote)
}

// Borrow is Promote for the target of a disk move, which must be in sync and unused.
func (k *Keeper) Borrow(ctx context.Context, vm, image string) (opened func(), _ error) {
	all, err := k.resourcesOf(ctx, vm, []string{image}, false)
	if err != nil {
		return func() {}, err
	}
	return k.hold(all), each(ctx, all, func(ctx context.Context, r *resource) error {
		switch f, err := k.look(ctx, r); {
		case err != nil:
			return err
		case len(k.otherVMs(r, vm)) > 0:
			return fmt.Errorf("it is a disk of the VM %s", k.otherVMs(r, vm)[0])
		case f.Primary && f.Objection == "":
			return nil
		case !f.InSync():
			return errors.New("it is not in sync; see drbdadm status")
		}
		return k.promote(ctx, r)
	})
}

func (k *Keeper) otherVMs(r *resource, vm string) []string {
	return slices.DeleteFunc(slices.Clone(k.read(r).vms), func(other string) bool { return other == vm })
}

func (k *Keeper) hold(all []*resource) (release func()) {
	count := func(n int) {
		for _, r := range all {
			k.update(r, func() { r.holds, r.managed = r.holds+n, true })
		}
	}
	count(1)
	return func() { count(-1) }
}

func (k *Keeper) promote(ctx context.Context, r *resource) error {
	confirmed := false // the peer has no newer data
	for deadline := time.Now().Add(connectTime); ; {
		next := await
		err := k.change(ctx, r, func(f facts) error {
			if !f.Up {
				return cmp.Or(k.raise(ctx, r, f), errors.New("it is down"))
			}
			if next = f.beforeStart(); next == outdatePeer && confirmed {
				next = promote
			}
			if next != promote {
				return refusal(f)
			}
			if f.PeerPrimary { // the attempt makes DRBD test the connection, so the next one can succeed
				next = await
			}
			if k.read(r).opened {
				err := k.settle(ctx, r, f)
				if cannotConnect := !f.Connected && k.addressID(r) == 0; err != nil && !cannotConnect {
					return err
				}
			}
			return k.makePrimary(ctx, r, f)
		})
		if final := next == promote || next == refuse; err == nil || final || time.Now().After(deadline) {
			return err
		}
		switch next {
		case demotePeer:
			err = k.ask(ctx, r, Demote)
		case outdatePeer:
			err, confirmed = k.ask(ctx, r, Confirm), true
		default:
			err = wait.Sleep(ctx, pause)
		}
		if err != nil {
			return err
		}
	}
}

// refusal explains why a resource cannot be promoted now.
func refusal(f facts) error {
	switch data := f.data(); {
	case data == cluster.ReplicaDoubtful && f.PeerLacksDisk():
		return errors.New("it " + f.Objection)
	case data != cluster.ReplicaCurrent && f.Connected, data == cluster.ReplicaUnusable:
		return fmt.Errorf("this copy is %s; see drbdadm status", f.Disk)
	case data == cluster.ReplicaOutdated:
		return errors.New("this copy is outdated; start the other node, or repair the replication link")
	case data == cluster.ReplicaDoubtful:
		return errors.New("the other node may have newer data; start it, or repair the replication link")
	case f.Objection != "":
		return errors.New("it " + f.Objection)
	}
	return errors.New("the other node is still Primary")
}

// makePrimary also ends the entry of this node's replica, because the peer's cmand may be absent. The promotion of a
// connected Secondary needs the peer's answer, so it proves that the connection is not one from before a hang.
func (k *Keeper) makePrimary(ctx context.Context, r *resource, before facts) error {
	k.update(r, func() { r.mark.Promoted, r.managed = true, true })
	err := k.admin(ctx, r, "primary")
	if err != nil || before.entry.Node != k.Self || before.Primary {
		return err
	}
	after, err := k.look(ctx, r)
	if after.InSync() {
		k.update(r, func() { r.healed = before.entry }) // the next round has it removed
	}
	return err
}

// demote fails if anything has the device open.
func (k *Keeper) demote(ctx context.Context, r *resource) error {
	err := k.admin(ctx, r, "secondary")
	for attempt := 1; err != nil && attempt < 3 && wait.Sleep(ctx, pause) == nil; attempt++ {
		err = k.admin(ctx, r, "secondary") // udev reads a device after its writer has closed it
	}
	k.update(r, func() {
		r.mark.Promoted = r.mark.Promoted && err != nil
		r.mark.Unsettled = r.mark.Unsettled || err != nil // DRBD stops connecting if a leftover Primary meets newer data
	})
	return err
}

// Demote gives up the resources of a VM that has stopped or has migrated away. After a failure, Run tries again.
func (k *Keeper) Demote(ctx context.Context, vm string) error {
	all := k.where(func(r *resource) bool { return r.managed && r.mark.Promoted && slices.Contains(r.vms, vm) })
	return each(ctx, all, func(ctx context.Context, r *resource) error {
		return k.change(ctx, r, func(f facts) error {
			if f.used || !f.Primary {
				return nil
			}
			if err := k.demote(ctx, r); err != nil || !k.read(r).opened {
				return err
			}
			return k.settle(ctx, r, f)
		})
	})
}

// Share makes the peer a second Primary for the live migration of a VM. Run undoes that on both nodes when the
// migration has ended, however it ends.
func (k *Keeper) Share(ctx context.Context, vm string, images []string) error {
	all, err := k.resourcesOf(ctx, vm, images, false)
	if err != nil {
		return err
	}
	return each(ctx, all, func(ctx context.Context, r *resource) error {
		for _, other := range k.otherVMs(r, vm) {
			if runs, _ := k.Guest(other); runs {
				return fmt.Errorf("the VM %s also runs on it; give each VM its own resource", other)
			}
		}
		if err := r.locked(ctx, func() error { return k.open(ctx, r) }); err != nil {
			return err
		}
		return k.ask(ctx, r, Share)
	})
}

// open allows two Primaries.
func (k *Keeper) open(ctx context.Context, r *resource) error {
	if problem := k.read(r).problem; problem != "" {
		return errors.New("it " + problem)
	}
	k.update(r, func() { r.managed, r.opened, r.mark.Unsettled, r.mark.Promoted = true, true, true, true })
	return k.admin(ctx, r, "net-options", "--protocol=C", "--allow-two-primaries=yes")
}
