package daemon

import (
	"context"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// bootUnitInterval is short, so that the alarm ends while the administrator who has disabled a unit still watches.
const bootUnitInterval = 10 * time.Second

// watchBootConflicts keeps cluster.Audit.BootConflicts current. The other audits repeat a multicast that is lost.
func (a *auditor) watchBootConflicts(ctx context.Context) {
	for known := cluster.BootConflicts(nil); ctx.Err() == nil; _ = wait.Sleep(ctx, bootUnitInterval) {
		if units := a.host.BootConflicts(); !slices.Equal(units, known) {
			known = units
			a.amendAudit(ctx, func(own *cluster.Audit) { own.BootConflicts = units })
		}
	}
}
