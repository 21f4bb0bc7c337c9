package daemon

import (
	"context"
	"fmt"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
)

// CheckRivals is called before a VM starts on a disconnected DRBD replica. It returns an error if another
// member does not answer, or also has a disconnected replica of the VM's disks: that copy may be newer.
func (h *healthChecks) CheckRivals(ctx context.Context, service string) error {
	questions, names := map[cluster.NodeID]health.Question{}, map[cluster.NodeID]string{}
	if !h.query(ctx, func() {
		for _, id := range h.core.View().Members.Without(h.self) {
			questions[id], names[id] = health.Question{Services: []string{service}}, h.conf().NodeName(id)
		}
	}) {
		return errStopping
	}
	isolated := func(p readiness.Problem) bool { return storage.IsIsolation(p.Need, p.Severity) }
	for id, a := range h.askChecks(ctx, checkTime, questions) {
		switch {
		case a.Ready == nil:
			return fmt.Errorf("%s did not report its replica (%s)", names[id], a.Problem)
		case slices.ContainsFunc(a.Ready.Problems[service], isolated):
			return fmt.Errorf("%s has a copy of its own", names[id])
		}
	}
	return nil
}

// awaitDown waits until a node has been fenced or has left the cluster. Such a node cannot
// write to DRBD, because its own fence-peer handler fails without a quorate cmand. I/O is suspended meanwhile, so
// the node gets no time to return.
func (d *Daemon) awaitDown(ctx context.Context, id cluster.NodeID) error {
	changed, known := make(chan struct{}, 1), false
	if !d.query(ctx, func() { d.watchers[changed], known = true, d.conf().NodeByID(id) != nil }) {
		return errStopping
	}
	defer d.query(context.WithoutCancel(ctx), func() { delete(d.watchers, changed) })
	if !known || id == d.self {
		return &wire.Refusal{Code: wire.UnknownNode, Message: fmt.Sprintf("node ID %d is not another node in cluster.conf", id)}
	}
	for {
		var down, spared bool
		d.query(ctx, func() {
			if m := d.core.Manager(); m != nil {
				down, spared = m.KnownDown(id), m.Spares(id)
			}
		})
		if down {
			return nil
		}
		if spared {
			_ = d.requestDLMFence(ctx, id, 0) // a refusal leaves the wait as it is
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-d.stopped:
			return errStopping
		}
	}
}
