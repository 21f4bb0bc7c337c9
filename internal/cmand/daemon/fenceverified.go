package daemon

import (
	"context"
	"errors"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// verifiedRunner applies what the cluster knows to the methods of fence_node. It skips a miswired method, and rejects
// a power-off that the witness disproves.
type verifiedRunner struct {
	FenceRunner
	*link
	witness Witness
}

func (v verifiedRunner) Method(ctx context.Context, c *conf.Config, node cluster.NodeID, index int, selfFence time.Duration) ([]cluster.Attempt, error) {
	method, defect := c.NodeByID(node).Fence[index], ""
	v.query(ctx, func() {
		if m := v.core.Manager(); m != nil {
			defect = m.Miswired(node, method)
		}
	})
	if defect != "" {
		return []cluster.Attempt{{Method: method.Name, Device: method.Devices[0].Name, Error: defect}}, errors.New(defect)
	}
	before := v.witness.Pulse(ctx, node)
	tried, err := v.FenceRunner.Method(ctx, c, node, index, selfFence)
	if mustFallSilent := err == nil && node != v.self && c.KindOf(method) == conf.FencePower; !mustFallSilent {
		return tried, err
	}
	end := time.Now().Add(c.RingTimeout())
	for pulse := v.witness.Pulse(ctx, node); pulse.Continues(before); pulse = v.witness.Pulse(ctx, node) {
		if pulse.Overdue(time.Now(), end) {
			tried[len(tried)-1].Error = cluster.StillWrites
			return tried, errors.New(cluster.StillWrites)
		}
	}
	return tried, context.Cause(ctx)
}
