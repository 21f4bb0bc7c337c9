package daemon

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/wire"
)

// Each member queries the fence devices of the next one, and multicasts the result as an aside.
// So do fence_check and cmand doctor. Only the protection report reads the results.

const (
	fenceMonitorInterval = time.Hour
	fenceMonitorRetry    = 5 * time.Minute // after a failure, or a change of members or configuration
	// fenceResultOverlap is how long a success from one member outweighs failures from others.
	fenceResultOverlap = time.Minute
)

// fenceHealth has the last result for each node's fence devices.
type fenceHealth map[cluster.NodeID]fenceResult

type fenceResult struct {
	problem string // empty: a method works
	from    cluster.NodeID
	at      time.Time
}

// apply takes the results of one member. Members take turns at fencing, so it is enough if one of
// them, other than the victim, reaches the devices.
func (h fenceHealth) apply(from cluster.NodeID, problems map[cluster.NodeID]string, now time.Time) {
	for victim, problem := range problems {
		last := h[victim]
		otherSucceeded := last.problem == "" && last.from != from && now.Sub(last.at) < fenceResultOverlap
		if victim != from && (problem == "" || !otherSucceeded) {
			h[victim] = fenceResult{problem, from, now}
		}
	}
}

// fenceProblem returns why no method of a node passed a status query, or the empty string.
func fenceProblem(c *conf.Config, n conf.Node, runs []wire.FenceRun) (problem string) {
	for method := range slices.Backward(n.Fence) {
		i := slices.IndexFunc(runs, func(r wire.FenceRun) bool {
			return r.Node == n.Name && r.Method == method && !r.OK() && path.Base(r.Agent) != "fence_watchdog"
		})
		if i < 0 {
			return ""
		}
		problem = fmt.Sprintf("fence device %s failed its status check: %.400s", runs[i].Name, cluster.FenceCause(c.Secrets.Redact(runs[i].Error)))
	}
	return problem
}

// shareFenceResults multicasts what status queries have found about some nodes.
func (f *fenceCommands) shareFenceResults(ctx context.Context, c *conf.Config, nodes []conf.Node, runs []wire.FenceRun) {
	problems := map[cluster.NodeID]string{}
	for _, n := range nodes {
		problems[n.ID] = fenceProblem(c, n, runs)
	}
	if ctx.Err() == nil { // an interrupted query says nothing about the device
		f.broadcastAside(ctx, aside{FenceProblems: problems})
	}
}

// monitorFencing runs until ctx ends. It leaves the devices alone while a node awaits fencing,
// because many accept only one session. For the same reason, members begin at different times.
func (d *Daemon) monitorFencing(ctx context.Context) {
	var checked cluster.Info
	for pause := fenceMonitorRetry - time.Duration(d.local%16)*7*time.Second; d.o.FenceRunner != nil; pause = fenceMonitorRetry {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		var c *conf.Config
		var victim *conf.Node
		d.query(ctx, func() {
			st, members := d.status(), d.replica.View().Members
			quiet := st.Quorate && len(st.Fencing) == 0 && st.Manager.Maintenance == "" && !d.rehearsing.Load()
			if c = d.conf(); !quiet || len(members) < 2 || c.FenceDaemon.NoMonitor {
				return
			}
			next := members[(slices.Index(members, d.local)+1)%len(members)]
			if last := d.fenceHealth[next]; st.Cluster != checked || last.problem != "" || time.Since(last.at) >= fenceMonitorInterval {
				victim, checked = c.NodeByID(next), st.Cluster
			}
		})
		if victim != nil {
			d.queryFenceDevices(ctx, c, *victim)
		}
	}
}

func (d *Daemon) queryFenceDevices(ctx context.Context, c *conf.Config, victim conf.Node) {
	ctx, cancel := context.WithCancel(ctx) // each agent has its own timeout
	defer cancel()
	d.query(ctx, func() { d.stopFenceQuery = cancel })
	var runs []wire.FenceRun
	for method := range victim.Fence {
		runs = append(runs, fenceRun{d.o.FenceRunner, c, victim, d.local}.ask(ctx, method)...)
	}
	d.shareFenceResults(ctx, c, []conf.Node{victim}, runs)
}
