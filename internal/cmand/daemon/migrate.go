package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// progressTime is how often the progress of a migration is multicast.
const progressTime = 500 * time.Millisecond

// migrate migrates a VM, reports the progress, and logs the duration, downtime and transfer rate.
func (x *Executor) migrate(ctx context.Context, a rgmanager.Migrate, c *conf.Config) rgmanager.Event {
	svc, to := c.Service(a.Service), c.NodeByID(a.To)
	if svc == nil || to == nil {
		return done(errRemoved)
	}
	if err := x.gate(ctx, a.Service); err != nil {
		return rgmanager.Done{Error: err.Error(), Running: true, Unstarted: true}
	}
	if a.Within > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, a.Within)
		defer cancel()
	}
	if a.Force {
		x.Hypervisor.EndJobs(ctx, svc.Name)
	}
	ctx = cluster.WithOrders(ctx, cluster.Orders{WithoutUplink: a.WithoutUplink})
	vm := *svc
	if a.Unthrottled && vm.VM != nil {
		vm.VM = vm.VM.Unthrottled()
	}
	began := time.Now()
	var sentAt time.Time
	var sent, last cluster.Progress
	var detour string
	report := func(p cluster.Progress) {
		if p.Detour != "" {
			detour = p.Detour
			return
		}
		last = p
		// Every message keeps corosync busy for 30 token rotations, so concurrent migrations report together.
		period := time.Now().Truncate(progressTime)
		unchanged, early := p == sent && !sentAt.IsZero(), p.Remaining > 0 && period.Equal(sentAt)
		if unchanged || early {
			return
		}
		sent, sentAt = p, period
		x.Progress(cluster.Migration{Service: a.Service, From: a.On, To: a.To, Progress: p})
	}
	var here bool
	err := x.withDisplay(ctx, a.Service, func(ctx context.Context) (err error) {
		here, err = x.Hypervisor.Migrate(ctx, vm, to.Name, report)
		return err
	})
	if took := time.Since(began); err == nil {
		mib := float64(last.Processed) / (1 << 20)
		x.Log("migrated", "service", a.Service, "took", took.Round(time.Millisecond),
			"paused", time.Duration(last.Downtime*float64(time.Second)).Round(time.Millisecond),
			"memory", fmt.Sprintf("%.0f MiB", mib), "rate", fmt.Sprintf("%.0f MiB/s", mib/took.Seconds()))
	}
	end := done(err)
	end.Detour, end.NoConnection = detour, errors.Is(err, ssh.ErrNoConnection)
	end.Running, end.Unstarted = here, err != nil && last.Processed == 0 && ctx.Err() == nil
	if busy, ok := errors.AsType[cluster.BusyError](err); ok && here && !a.Force {
		end.Busy = string(busy)
	}
	return end
}

// RecheckMigration repeats CheckMigration during a transfer, once the target has reported failing or hung
// storage or a lost uplink for the VM. Other problems do not count, because the arriving VM itself takes ports
// and huge pages there. The check is also repeated until a libvirt hook has supplied a missing disk, which may
// turn out to be an old copy.
func (h *healthChecks) RecheckMigration(ctx context.Context, service, node, live string) error {
	_, target, err := h.node(ctx, node)
	if err != nil {
		return nil // the migration itself reports the error
	}
	how := cluster.Move{Live: true, WithoutUplink: cluster.OrdersOf(ctx).WithoutUplink}
	isOutage := func(p cluster.Problem) bool {
		return p.Affects(service) && p.Severity.HarmsRunningVM() && how.Forbids(&p)
	}
	outage := false
	answered := h.query(ctx, func() {
		m := h.core.Manager()
		outage = m != nil && slices.ContainsFunc(m.Health(target.ID).Problems, isOutage)
	})
	if awaited, _ := h.awaitsHook.Load(service); !answered || !outage && awaited != true {
		return nil
	}
	return h.checkTarget(ctx, service, node, live)
}
