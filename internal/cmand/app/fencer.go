package app

import (
	"context"
	"fmt"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
)

// fencer adapts fence.Fencer to the daemon's fencing interfaces.
type fencer struct {
	*fence.Fencer
	ring  channel
	local cluster.NodeID
	mark  string // path of the file that records in which boot this node was unfenced
	boot  string // ID of the current boot; see hostBoot
}

// Fence runs one fence method. The daemon verifies a reported success.
func (f fencer) Fence(ctx context.Context, c *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error) {
	if a.Split {
		return f.PowerOff(ctx, c, a.Victim, a.Method)
	}
	tried, err := f.Method(ctx, c, a.Victim, a.Method, a.SelfFence)
	if err != nil && a.Fabric && f.FabricFenced(ctx, c, f.local) {
		return tried, fmt.Errorf("%w: %v", cluster.ErrFabricFenced, err)
	}
	return tried, err
}

func (f fencer) Unfence(ctx context.Context, c *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error) {
	if n := c.NodeByID(node); n != nil && node != f.local && f.OnTarget(ctx, c, *n) {
		return nil, fmt.Errorf("the agent must run on %s itself: run fence_node -U there", n.Name)
	}
	tried, err := f.Fencer.Unfence(ctx, c, node)
	if err == nil && node == f.local {
		// Record the unfencing for this boot. Otherwise a restart of cmand would unfence this node again,
		// even if it has been fabric-fenced since.
		err = atomicfile.WriteFile(f.mark, []byte(f.boot), 0o644)
	}
	return tried, err
}

func (f fencer) Evict(ctx context.Context, node cluster.NodeID) error { return f.ring.Kill(ctx, node) }
