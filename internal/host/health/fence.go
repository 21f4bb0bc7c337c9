package health

import (
	"context"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	fenceInterval = time.Hour       // interval between queries of working fence devices
	fenceRetry    = 5 * time.Minute // time until the next query after a failure, or a change of members or configuration
)

// Fencing is what a Monitor needs in order to query fence devices.
type Fencing interface {
	FenceView(ctx context.Context) FenceView
	// QueryDevices asks a node's fence devices for their status, and reports a changed result to the cluster.
	QueryDevices(ctx context.Context, c *conf.Config, victim conf.Node)
}

// FenceView is the part of the cluster state that determines whether fence devices are queried.
type FenceView struct {
	Conf    *conf.Config
	Cluster cluster.Info // changes with the membership and the configuration
	Members cluster.NodeIDs
	Working cluster.NodeIDs // nodes whose fence devices have passed their last query
	// Quiet is set if fence devices may be queried: the cluster is quorate and not in maintenance mode, and
	// no fencing is pending, and fence_check is not running on this node.
	Quiet bool
}

// watchFencing periodically queries the fence devices of the next member in the member list, until ctx is
// canceled. Many devices accept only one session, so the members start at different times, and none
// queries while a node awaits fencing.
func (m *Monitor) watchFencing(ctx context.Context) {
	var checked cluster.Info
	var checkedAt time.Time
	for pause := fenceRetry - time.Duration(m.o.Node%16)*7*time.Second; sleep(ctx, pause, nil); pause = fenceRetry {
		// No deadline is needed, because each fence agent has its own timeout.
		query, cancel := context.WithCancel(ctx)
		m.mu.Lock()
		m.stopFenceQuery = cancel
		m.mu.Unlock()
		if v := m.o.Fencing.FenceView(query); v.Quiet && len(v.Members) > 1 && !v.Conf.FenceDaemon.NoMonitor {
			next := v.Members[(slices.Index(v.Members, m.o.Node)+1)%len(v.Members)]
			due := v.Cluster != checked || !v.Working.Has(next) || time.Since(checkedAt) >= fenceInterval
			if victim := v.Conf.NodeByID(next); due && victim != nil {
				checked, checkedAt = v.Cluster, time.Now()
				m.o.Fencing.QueryDevices(query, v.Conf, *victim)
			}
		}
		cancel()
	}
}

// YieldFenceDevices cancels a running status query, so that it cannot block a device that is needed for
// fencing. It does not block.
func (m *Monitor) YieldFenceDevices() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopFenceQuery()
}
