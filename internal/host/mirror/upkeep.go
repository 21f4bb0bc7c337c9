package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	roundInterval = 3 * time.Second
	raiseInterval = 15 * time.Second // between two attempts to bring a resource up
)

// Run brings the resources up, cleans up after interrupted operations, and reports the replicas, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var reported []cluster.Replica
	for failure, first := "", true; ctx.Err() == nil; _ = wait.Sleep(ctx, roundInterval) {
		unreadable := k.load(ctx, false)
		replicas, err := k.round(ctx)
		if first || err == nil && !slices.Equal(replicas, reported) { // a joining node waits for the first report
			reported, first = replicas, false
			k.Cluster.Report(ctx, replicas)
		}
		if err = cmp.Or(unreadable, err); isNew(&failure, err) && ctx.Err() == nil {
			k.Log.Warn("cannot manage DRBD", "err", err)
		}
	}
}

// isNew reports whether there is an error that differs from the previous one, and remembers it.
func isNew(previous *string, err error) bool {
	text := fmt.Sprint(err)
	defer func() { *previous = text }()
	return err != nil && text != *previous
}

func (k *Keeper) round(ctx context.Context) (replicas []cluster.Replica, _ error) {
	managed := k.where(isManaged)
	if len(managed) == 0 {
		return nil, nil
	}
	devices, err := k.devices(ctx)
	if err != nil {
		return nil, err
	}
	for _, r := range managed {
		f := k.factsOf(ctx, r, devices)
		k.followEntry(ctx, r, f)
		address := k.addressID(r)
		k.update(r, func() {
			r.mark = followAddress(r.mark, address, f.State)
			f.Mark = r.mark
			attached := f.Disk != drbd.Diskless || f.Primary // a Primary has had its disk
			r.raised = r.raised || f.Up && attached && (r.raiseAt.IsZero() || f.Connected)
			r.mark.Promoted = r.mark.Promoted || f.Primary && f.claim == OwnsGuest
			raise := !r.raised && time.Now().After(r.raiseAt)
			if due := raise || r.problem == "" && f.upkeep() != nothing; due && !r.tending {
				r.tending = true
				go k.tend(ctx, r, raise) // one hung disk must not delay the other resources
			}
			replica := r.report(f)
			for _, vm := range r.vms {
				replica.Service = "vm:" + vm
				replicas = append(replicas, replica)
			}
		})
	}
	return replicas, nil
}

// followEntry has the peer's entry removed when DRBD, read after that entry was made, is in sync. The listed node cannot
// do that, because after a hang its DRBD still shows the old connection.
func (k *Keeper) followEntry(ctx context.Context, r *resource, f facts) {
	k.update(r, func() {
		if ofPeer := r.listed.Node != 0 && r.listed.Node != k.Self; ofPeer && f.InSync() {
			r.healed = r.listed
		}
		r.listed = f.entry
	})
	if f.entry.Node != 0 && f.entry == k.read(r).healed && f.present {
		k.Cluster.Unlist(ctx, r.name, f.entry)
	}
}

// report returns the state of this node's replica. The caller holds Keeper.mu.
func (r *resource) report(f facts) cluster.Replica {
	replica := cluster.Replica{Resource: r.name, Data: f.data(), Link: f.link(), Percent: f.Percent, Suspended: f.Suspended && f.used}
	r.sync = r.sync.next(f.State, time.Now())
	replica.SyncMinutes = r.sync.minutes
	watch, hung := r.disk.next(f.State, time.Now())
	r.disk = watch
	switch {
	case hung:
		replica.Link, replica.Problem = cluster.MirrorDiskHung, "the disk of DRBD resource "+r.name+" does not respond"
	case r.problem != "":
		replica.Problem = strings.ToValidUTF8("DRBD resource "+r.name+" "+r.problem, "")
	}
	return replica
}

// tend brings a resource up, or carries out facts.upkeep.
func (k *Keeper) tend(ctx context.Context, r *resource, raise bool) {
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	var then Op
	err := k.change(ctx, r, func(f facts) error {
		switch next := f.upkeep(); {
		case raise:
			return k.raise(ctx, r, f)
		case next == demote && f.Primary && k.isWritten(r): // by a disk move, or by a guest that the cluster has released
		case next == demote:
			return k.demote(ctx, r)
		case next == overrulePeer:
			then = Overrule
		case next == reconnect:
			err := k.settle(ctx, r, f)
			k.update(r, func() { r.mark.Unbound = err != nil || !r.mark.Steady })
			return err
		case next == settle:
			err := k.settle(ctx, r, f)
			if !f.Connected && f.peer == Member {
				then = Settle
			}
			k.update(r, func() { r.mark.Unsettled = err != nil || !f.Connected })
			return err
		}
		return nil
	})
	if err == nil && then != "" {
		err = k.ask(ctx, r, then)
	}
	if err == nil && then == Settle {
		err = k.change(ctx, r, func(f facts) error { // a handshake may have failed meanwhile
			if f.busy {
				return nil
			}
			err := k.settle(ctx, r, f)
			k.update(r, func() { r.mark.Unsettled = err != nil })
			return err
		})
	}
	logs := false
	if k.update(r, func() { r.tending, logs = false, isNew(&r.failure, err) }); logs {
		k.Log.Warn("cannot put a DRBD resource in order; retrying", "resource", r.name, "err", err)
	}
}

func (k *Keeper) isWritten(r *resource) bool {
	return slices.ContainsFunc(k.read(r).config.Self.Volumes, func(v drbd.Volume) bool { return k.System.Unwritten(v.Path()) != nil })
}

// raise brings a resource up. Unlike drbdadm up, it also completes a failed attempt.
func (k *Keeper) raise(ctx context.Context, r *resource, f facts) error {
	err := k.admin(ctx, r, "adjust")
	if err != nil && k.addressID(r) == 0 {
		err = k.raiseUnbound(ctx, r, f)
	}
	k.update(r, func() {
		if r.raised, r.raiseAt = err == nil, time.Now().Add(raiseInterval); r.config.TwoPrimaries {
			r.opened, r.mark.Unsettled = true, true
		}
	})
	return err
}

// settle leaves the resource with a connection that allows one Primary. DRBD stops connecting for good if the nodes
// meet while only one of them allows two.
func (k *Keeper) settle(ctx context.Context, r *resource, f facts) (err error) {
	switch {
	case f.StandAlone:
		err = k.admin(ctx, r, "connect", "--allow-two-primaries=no")
	case f.Up && k.read(r).opened:
		err = k.admin(ctx, r, "net-options", "--protocol=C", "--allow-two-primaries=no")
	}
	k.update(r, func() { r.opened = r.opened && err != nil })
	return err
}

// Raised reports whether all managed resources have been brought up.
func (k *Keeper) Raised(ctx context.Context) bool {
	_ = k.load(ctx, false) // Run reports the error
	return len(k.where(func(r *resource) bool { return r.managed && !r.raised })) == 0
}
