package hypervisor

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// job is one migration in progress in libvirt.
type job struct {
	*conn
	name     string
	progress func(cluster.Progress)
	sent     *atomic.Uint64 // bytes of guest memory written to the tunnel
	policy   *convergence
	applied  time.Duration // the downtime limit last set in QEMU

	switchover *switchover
	hangUp     func()          // closes the migration's connection to the target's libvirtd
	returned   <-chan struct{} // closed when libvirt's migration call has returned

	tunnelled bool // the memory goes through the tunnel, not over a direct path
}

// run migrates the VM through the given connections, and waits for the end. It aborts the migration if ctx ends,
// progress stalls, or the migration cannot converge; the error then gives the reason. If the abort has no effect,
// `ended` is false. The abort uses the context `after`, which outlives ctx.
func (j *job) run(ctx, after context.Context, source, target *conn, flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) (ended bool, err error) {
	call, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	done, returned := make(chan error, 1), make(chan struct{})
	j.returned = returned
	go func() {
		defer close(returned)
		done <- j.call(context.WithoutCancel(ctx), source, target, flags, params)
	}()
	readings := make(chan cluster.Progress)
	go j.poll(call, readings)
	tick := time.NewTicker(j.limits.job)
	defer tick.Stop()
	var last cluster.Progress
	var sent uint64
	moved, stall := time.Now(), j.limits.prepare // the longer setup timeout applies until the first byte is sent
	if kib, err := onDomain(ctx, j.conn, j.limits.ask, j.name, (*libvirt.Domain).GetMaxMemory); err == nil {
		stall += j.limits.forMemory(cluster.MiB(kib >> 10)) // the target may first have to zero huge pages
	}
	for {
		select {
		case err := <-done:
			return true, err
		case <-ctx.Done():
			return j.abort(after, context.Cause(ctx), done)
		case p := <-readings:
			if p.Processed != last.Processed || p.Remaining != last.Remaining {
				last, moved, stall = p, time.Now(), j.limits.stall
			}
			if j.progress != nil {
				j.progress(p)
			}
			if err := j.converge(ctx, p); err != nil {
				return j.abort(after, err, done)
			}
		case <-tick.C:
		}
		if n := j.sent.Load(); n != sent {
			sent, moved, stall = n, time.Now(), j.limits.stall
		}
		if time.Since(moved) >= stall {
			return j.abort(after, fmt.Errorf("no progress for %v", stall), done)
		}
	}
}

// call has libvirt's client run all phases of the migration.
func (j *job) call(ctx context.Context, source, target *conn, flags libvirt.DomainMigrateFlags, params *libvirt.DomainMigrateParameters) error {
	return act(ctx, source, 0, j.name, func(d *libvirt.Domain) error {
		if j.policy.limit < initialDowntime {
			if err := d.MigrateSetMaxDowntime(uint64(j.policy.limit.Milliseconds()), 0); err != nil {
				return err
			}
		}
		there, err := target.take()
		if err != nil {
			return fmt.Errorf("cannot connect to libvirtd on the target: %w", unwrapLibvirt(err))
		}
		defer func() { go there.close() }() // that waits for the target
		if err := context.Cause(j.switchover.unrevoked); err != nil {
			return err
		}
		moved, err := d.Migrate3(there.Connect, params, flags)
		if err != nil {
			return err
		}
		return moved.Free()
	})
}

// poll sends the job's statistics to readings until ctx ends. It waits for each reply without a timeout,
// because abandoned calls would occupy all workers of a slow libvirtd.
func (j *job) poll(ctx context.Context, readings chan<- cluster.Progress) {
	for wait.Sleep(ctx, wait.Aligned(j.limits.job)) == nil {
		if preparing := j.tunnelled && j.sent.Load() == 0; preparing {
			continue
		}
		if info, err := j.stats(ctx, j.conn, 0, 0); err == nil && info.Type != libvirt.DOMAIN_JOB_NONE {
			select {
			case readings <- reading(info):
			case <-ctx.Done():
			}
		}
	}
}

// converge raises QEMU's downtime limit if a progress sample shows that the migration needs it, and returns an
// error if the migration cannot converge. If setting the limit fails, the next sample retries it.
// A higher value from virsh migrate-setmaxdowntime is kept.
func (j *job) converge(ctx context.Context, p cluster.Progress) error {
	if err := j.policy.observe(time.Now(), p); err != nil || j.policy.downtime <= max(j.applied, initialDowntime) {
		return err
	}
	want := uint64(j.policy.downtime.Milliseconds())
	err := act(ctx, j.conn, j.limits.ask, j.name, func(d *libvirt.Domain) error {
		if have, err := d.MigrateGetMaxDowntime(0); err != nil || have >= want {
			return err
		}
		return d.MigrateSetMaxDowntime(want, 0)
	})
	if err == nil {
		j.applied = j.policy.downtime
	}
	return nil
}

// abort asks libvirt to cancel the migration, waits for it to end, and returns the given reason as the error.
// If the migration call does not return in time, the call is abandoned and `ended` is false. After the handover, abort
// only waits for the target's reply.
func (j *job) abort(ctx context.Context, why error, done <-chan error) (ended bool, _ error) {
	ctx, cancel := withLimit(ctx, j.limits.abort)
	defer cancel()
	if stays := j.switchover.revoke(why); !stays {
		select {
		case <-done:
			return true, why
		case <-ctx.Done():
			return false, fmt.Errorf("%w; the target has not confirmed the switchover", why)
		}
	}
	// A target that does not answer would hold up the cancellation.
	defer time.AfterFunc(j.limits.monitor, j.hangUp).Stop()
	go j.freeStuckCancel(ctx)
	request := func() error { return act(ctx, j.conn, j.limits.ask, j.name, (*libvirt.Domain).AbortJob) }
	err := request()
	for ctx.Err() == nil {
		select {
		case <-done:
			return true, why
		case <-ctx.Done():
		case <-time.After(j.limits.again):
			if err != nil { // libvirt may not have begun the job yet
				err = request()
			}
		}
	}
	if err != nil {
		return false, fmt.Errorf("%w; cannot abort the migration: %v", why, err)
	}
	return false, fmt.Errorf("%w; the migration did not stop after the abort request: %v", why, context.Cause(ctx))
}

// stats reads the job's statistics from a host.
func (j *job) stats(ctx context.Context, c *conn, limit time.Duration, flags libvirt.DomainGetJobStatsFlags) (libvirt.DomainJobInfo, error) {
	return onDomain(ctx, c, limit, j.name, func(d *libvirt.Domain) (libvirt.DomainJobInfo, error) {
		info, err := d.GetJobStats(flags)
		if err != nil {
			return libvirt.DomainJobInfo{}, err
		}
		return *info, nil
	})
}

// report sends the final progress, which it reads from the target after the migration. It also disables
// autostart on the target, where an older definition may have it enabled.
func (j *job) report(ctx context.Context, there *conn) {
	info, err := j.stats(ctx, there, time.Second, libvirt.DOMAIN_JOB_STATS_COMPLETED|libvirt.DOMAIN_JOB_STATS_KEEP_COMPLETED)
	if err == nil && j.progress != nil {
		j.progress(reading(info))
	}
	act(ctx, there, j.limits.ask, j.name, func(d *libvirt.Domain) error { return d.SetAutostart(false) })
}

// reading converts libvirt's job statistics to a cluster.Progress.
func reading(i libvirt.DomainJobInfo) cluster.Progress {
	return cluster.Progress{
		Total:     i.DataTotal,
		Processed: i.DataProcessed,
		Remaining: i.DataRemaining,
		Rate:      float64(i.MemBps),
		Downtime:  float64(i.Downtime) / 1000,
		DirtyRate: float64(i.MemDirtyRate * i.MemPageSize),
		Pass:      i.MemIteration,
		Throttle:  i.AutoConvergeThrottle,
	}
}
