package daemon

import (
	"context"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
	"fangnetz/internal/sys/wait"
)

// An administrator's override claims that an absent node is off. A proven BMC or the witness can disprove that.

// pulseMargin allows for delays in qdiskd.
const pulseMargin = 5 * time.Second

// pulsePatience limits the wait for a slow witness, so that the refusal arrives before cman_tool gives up.
const pulsePatience = 20 * time.Second

// stillWrites reports whether a node keeps writing to the witness. It waits until the heartbeat of a
// node that was just switched off would have ended. A witness that is unreadable for a lease shows no heartbeat.
func stillWrites(ctx context.Context, w Witness, c *conf.Config, node cluster.NodeID) bool {
	if !c.HasWitness() {
		return false
	}
	end := time.Now().Add(c.QuorumDisk.Timeout + c.QuorumDisk.Interval + pulseMargin)
	for pulse := w.Pulse(ctx, node); pulse.Beats; pulse = w.Pulse(ctx, node) {
		if wait.Sleep(ctx, deviceInterval) != nil || pulse.Overdue(time.Now(), end) {
			return true
		}
	}
	return ctx.Err() != nil
}

func disproved(code wire.Code, node string) error {
	return &wire.Refusal{Code: code, Message: node + " is running, because it still writes to the witness; repair the cluster network, or switch that node off first"}
}

// checkOff returns a refusal if a proven BMC or the witness shows that a node is not off.
func (f *fenceCommands) checkOff(ctx context.Context, c *conf.Config, node conf.Node) error {
	if node.ID == f.self {
		return nil
	}
	var refusal error
	if f.hasPower(ctx, c, node.ID) {
		refusal = &wire.Refusal{Code: wire.NotWaiting, Message: "the BMC of " + node.Name + " reports it on; switch that node off first, or run fence_node " + node.Name}
	} else if stillWrites(ctx, f.witness, c, node.ID) {
		refusal = disproved(wire.NotWaiting, node.Name)
	}
	member := false
	f.query(ctx, func() { member = f.core.View().Members.Has(node.ID) })
	if refusal != nil && member {
		return &wire.Refusal{Code: wire.NotWaiting, Message: "node " + node.Name + " is not waiting to be fenced"}
	}
	return refusal
}

// hasPower reports whether a proven BMC reports a node on. The outlet of a PDU is also on for a host that is off.
func (f *fenceCommands) hasPower(ctx context.Context, c *conf.Config, id cluster.NodeID) bool {
	var proven []int
	f.query(ctx, func() {
		if m := f.core.Manager(); m != nil {
			proven = m.ProvenMethods(id)
		}
	})
	bmcs := slices.DeleteFunc(wiring.PowerMethods(c, *c.NodeByID(id)), func(m wiring.Method) bool { return m.BMC == nil || !slices.Contains(proven, m.Index) })
	selected := func(i int) bool { return slices.ContainsFunc(bmcs, func(m wiring.Method) bool { return m.Index == i }) }
	return askPower(ctx, f.inquirer, c, id, selected, stragglerTime).on
}

// checkPeerOff returns a refusal if a change of the votes would let this node continue without a peer that is running.
// `alone` is set if the change gives it quorum by its own vote.
func (q *voting) checkPeerOff(ctx context.Context, alone bool) error {
	var c *conf.Config
	var absent cluster.NodeIDs
	var quorate bool
	look := func() {
		c, absent, quorate = q.conf(), nil, q.core.Manager() != nil && q.core.Manager().Quorate
		for _, n := range c.Nodes {
			if n.ID != q.self && !q.core.View().Online.Has(n.ID) {
				absent = absent.With(n.ID)
			}
		}
	}
	if !q.query(ctx, look) {
		return errStopping
	}
	if overrides := alone || !quorate; !overrides {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pulsePatience)
	defer cancel()
	for _, id := range absent {
		switch {
		case !stillWrites(ctx, q.witness, c, id):
		case ctx.Err() != nil:
			return &wire.Refusal{Code: wire.Invalid, Message: "the witness is slow or has just failed, and its last read showed " + c.NodeName(id) + " running; try again in a minute"}
		default:
			return disproved(wire.Invalid, c.NodeName(id))
		}
	}
	return nil
}
