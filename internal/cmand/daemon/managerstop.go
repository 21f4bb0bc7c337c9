package daemon

import (
	"context"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// SwitchManager implements wire.ManagerSwitch. The switch takes effect even if its caller gives up.
func (d *Daemon) SwitchManager(ctx context.Context, r wire.ManagerRequest) (wire.Answer, error) {
	by := server.Caller(ctx)
	ctx = context.WithoutCancel(ctx)
	if r.Stop {
		d.awaitKeyChange(ctx)
		d.awaitJoiners(ctx)
	}
	known := true
	if !d.query(ctx, func() { m := d.core.Manager(); known = m == nil || m.KnowsManagerStop() }) {
		return wire.Answer{}, errStopping
	}
	if !known && r.Stop {
		return wire.Answer{Result: cluster.InvalidOperation, Problem: "a member still runs release 0.12"}, nil
	}
	if err := d.o.StoreManagerStop(r.Stop); err != nil {
		d.log.Warn("cannot store the state of rgmanager; a restart of cmand restores the former one", "err", err)
	}
	d.query(ctx, func() { d.core.SwitchManager(r.Stop) })
	if !known {
		return wire.Answer{}, nil
	}
	began := now()
	reply, err := d.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.ManagerSwitched{ID: id, From: d.self, By: d.userAtNode(by), Stopped: r.Stop}
	})
	if reply.Result == cluster.NoQuorum { // the node runs nothing, and reports the switch when it joins
		return wire.Answer{}, err
	}
	return d.withPowerOffs(wire.Action{}, began, wire.Answer{Result: reply.Result, Problem: reply.Problem}), err
}
