package daemon

import (
	"context"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Inquirer finds out what a node outside the corosync membership is doing.
type Inquirer interface {
	// Ask asks the node itself, without the cluster's messages. It returns rgmanager.FindingNone for no answer.
	Ask(ctx context.Context, c *conf.Config, node cluster.NodeID) rgmanager.Finding
	// Status queries the devices of one of the node's fence methods.
	Status(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error)
}

const (
	// askTime is the timeout for asking a node. It delays the startup fencing of a dead node.
	askTime = 5 * time.Second
	// powerTime is the timeout for querying the fence devices of a node.
	powerTime = 30 * time.Second
)

func (x *Executor) inquire(ctx context.Context, a rgmanager.Inquire, c *conf.Config) rgmanager.Event {
	ev := rgmanager.Inquired{Op: a.Op, About: a.About}
	if x.Inquirer == nil {
		return ev
	}
	asking, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	ev.Finding = x.Inquirer.Ask(asking, c, a.About)
	if ev.Finding == rgmanager.FindingNone && a.Power {
		off, answers := powerState(ctx, x.Inquirer, c, a.About)
		if ev.DeviceAnswers = answers && a.Device; off {
			ev.Finding = rgmanager.FindingOff
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return ev
}

// PoweredOff reports whether all devices of any of a node's fence methods report that it is off.
func PoweredOff(ctx context.Context, q Inquirer, c *conf.Config, id cluster.NodeID) bool {
	off, _ := powerState(ctx, q, c, id)
	return off
}

// powerState is like PoweredOff, and also reports whether any device has answered.
func powerState(ctx context.Context, q Inquirer, c *conf.Config, id cluster.NodeID) (off, answers bool) {
	node := c.NodeByID(id)
	if node == nil {
		return false, false
	}
	mayBeOn := func(d cluster.DeviceState) bool { return d.On || d.NoStatus || d.Error != "" }
	for method := range node.Fence {
		asking, cancel := context.WithTimeout(ctx, powerTime)
		devices, err := q.Status(asking, c, id, method)
		cancel()
		if err == nil && len(devices) > 0 && !slices.ContainsFunc(devices, mayBeOn) {
			return true, true
		}
		answers = answers || slices.ContainsFunc(devices, func(d cluster.DeviceState) bool { return !d.NoStatus && d.Error == "" })
	}
	return false, answers
}
