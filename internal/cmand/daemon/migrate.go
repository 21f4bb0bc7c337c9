package daemon

import (
	"context"
	"fmt"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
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
	began := time.Now()
	var told time.Time
	var last cluster.Progress
	here, err := x.Hypervisor.Migrate(ctx, *svc, to.Name, func(p cluster.Progress) {
		last = p
		if p.Remaining > 0 && time.Since(told) < progressTime {
			return
		}
		told = time.Now()
		x.Progress(cluster.Migration{Service: a.Service, From: a.On, To: a.To, Progress: p})
	})
	if took := time.Since(began); err == nil {
		mib := float64(last.Processed) / (1 << 20)
		x.Log("migrated", "service", a.Service, "took", took.Round(time.Millisecond),
			"paused", time.Duration(last.Downtime*float64(time.Second)).Round(time.Millisecond),
			"memory", fmt.Sprintf("%.0f MiB", mib), "rate", fmt.Sprintf("%.0f MiB/s", mib/took.Seconds()))
	}
	end := done(err)
	end.Running, end.Unstarted = here, err != nil && last.Processed == 0 && ctx.Err() == nil
	return end
}
