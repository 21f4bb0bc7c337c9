package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/model/cluster"
)

// requestTimeout is the timeout for Start and Stop. After Start has timed out, the supervisor keeps trying.
const requestTimeout = 3 * time.Minute

// Start starts a storage service (clvmd or gfs2) and what it depends on. If the service is already running,
// Start picks up new volume groups or fstab entries.
func (s *Supervisor) Start(ctx context.Context, c Cluster, service Service) error {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	start, done, stopped := s.mountAll, &s.progress.Mounted, &s.progress.GFS2Stopped
	if service == CLVMD {
		start, done, stopped = s.startGroups, &s.progress.LocksStarted, &s.progress.CLVMDStopped
	}
	return s.locked(ctx, c, func(demand Demand) error {
		switch locking := s.Host.LVMLocking(); {
		case demand.Leave:
			return errors.New("the node is leaving the cluster")
		case service == CLVMD && locking == LockingSanlock:
			return errors.New("LVM uses sanlock on this node; start lvmlockd.service instead")
		case service == CLVMD && locking == LockingLocal:
			return errors.New("cluster locking is disabled in lvm.conf; run lvmconf --enable-cluster")
		}
		if err := s.Host.Prerequisites(demand); err != nil {
			return err
		}
		automatic := !*done && !service.scripted(demand.Conf)
		*stopped = false
		err := await(ctx, requestTimeout, func() bool {
			s.reconcile(ctx)
			current, err := c.StorageDemand(ctx)
			if err == nil {
				demand = current
			}
			return err == nil && demand.Wait == "" && s.report.State != cluster.StorageStarting
		})
		switch {
		case err != nil:
			return fmt.Errorf("%w: %s", err, cmp.Or(demand.Wait, s.report.Reason))
		case automatic && !*done, s.Host.System.PID(dlmControld) == 0:
			return errors.New(cmp.Or(s.report.Reason, "no shared storage is configured"))
		case automatic:
			return nil
		}
		// Restore the previously reported state afterward. Otherwise a mistake in a new fstab entry would
		// mark this node's storage as failed, and prevent failover to this node.
		defer s.publish(s.report.State, s.report.Reason)
		return start(ctx)
	})
}

// Stop stops a storage service (clvmd or gfs2) until it is started again or the node rejoins. It fails if a
// volume or file system is in use.
func (s *Supervisor) Stop(ctx context.Context, c Cluster, service Service) error {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout, errTimeout)
	defer cancel()
	stop, stopped := s.unmountAll, &s.progress.GFS2Stopped
	if service == CLVMD {
		stop, stopped = s.stopGroups, &s.progress.CLVMDStopped
	}
	return s.locked(ctx, c, func(Demand) error {
		err := stop(ctx)
		*stopped = *stopped || err == nil
		s.reconcile(ctx) // If the stop failed halfway, this restarts the parts that were stopped.
		return err
	})
}
