package daemon

import (
	"context"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	// sampleSize is how many members query each node's fence devices if only some members are asked.
	sampleSize = 2
	// sampleTime is the total timeout of fenceCommands.sample. It is shorter than the timeout of cmand doctor.
	sampleTime = 150 * time.Second
	// minQueryTime is the minimum time that must remain when a query starts. With less time, the query of a
	// healthy device could time out.
	minQueryTime = 20 * time.Second
)

// samplers returns the members that query a node's devices: the sampleSize members with the next higher node
// IDs, wrapping around. That spreads the queries evenly over the members. A node queries itself only if it is
// the only member.
func samplers(members cluster.NodeIDs, victim cluster.NodeID) []cluster.NodeID {
	others := members.Without(victim)
	if len(others) == 0 {
		return members
	}
	next, _ := slices.BinarySearch(others, victim)
	return slices.Concat(others[next:], others[:next])[:min(sampleSize, len(others))]
}

// sample queries the status of each node's fence devices from the few members that `samplers` selects. No
// device and no member handles two of these queries at once. It returns the agents' results and the reasons
// for unanswered queries, both keyed by the querying member.
func (f *fenceCommands) sample(ctx context.Context, c *conf.Config, members cluster.NodeIDs) (map[cluster.NodeID][]wire.FenceRun, map[cluster.NodeID]string) {
	end := time.Now().Add(sampleTime)
	waiting, cancel := context.WithDeadline(ctx, end.Add(-minQueryTime))
	defer cancel()
	device, member := deviceLocks(c), map[cluster.NodeID]chan struct{}{}
	for _, id := range members {
		member[id] = make(chan struct{}, 1)
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	runs, silent := map[cluster.NodeID][]wire.FenceRun{}, map[cluster.NodeID]string{}
	for _, victim := range c.Nodes {
		var devices []conf.Device
		for _, method := range victim.Fence {
			devices = append(devices, method.Devices...)
		}
		wg.Go(func() {
			for _, id := range samplers(members, victim.ID) {
				a := answer{Problem: "some devices were not queried, because others were too slow"}
				release := acquire(waiting, append(locks(device, devices), member[id]))
				if waiting.Err() == nil {
					a = f.queryFrom(ctx, c, id, victim, time.Until(end))
				}
				release()
				mu.Lock()
				if runs[id] = append(runs[id], a.Runs...); a.Problem != "" {
					silent[id] = a.Problem
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return runs, silent
}

// queryFrom asks a member to query the devices of one node.
func (f *fenceCommands) queryFrom(ctx context.Context, c *conf.Config, id cluster.NodeID, victim conf.Node, limit time.Duration) answer {
	if id != f.self {
		return f.askMember(ctx, id, limit, func(q *question) unreplicated { return unreplicated{CheckDevices: &deviceCheckQuestion{*q, victim.ID}} })
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errLate)
	defer cancel()
	return answer{Runs: f.queryNodes(ctx, c, []conf.Node{victim})}
}
