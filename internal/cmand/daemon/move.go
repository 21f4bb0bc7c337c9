package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/health"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

// Move is a move of a running VM that is about to begin.
type Move struct {
	Service string
	From    cluster.NodeID
	To      cluster.NodeIDs // one of these nodes must be fit for the VM
	Live    string          // for a migration, the XML of the running VM
}

// GuardMove has the targets of a move check themselves. It returns an error if none of them is fit for the VM.
func GuardMove(ctx context.Context, h Health, c *conf.Config, mv Move) error {
	reports := h.CheckNow(ctx, mv.Service, mv.To, mv.Live)
	refusal := func(how cluster.Move) error {
		how.WithoutUplink = cluster.OrdersOf(ctx).WithoutUplink
		var causes []string
		for _, id := range mv.To {
			report, known := reports[id]
			text := report.MoveObstacles(mv.Service, how)
			if !known {
				text = "cmand is not running"
			}
			if text == "" {
				return nil
			}
			causes = append(causes, "on "+c.NodeName(id)+", "+text)
		}
		return fmt.Errorf("the target fails the readiness check: %s; run cmand doctor for the remedy", strings.Join(causes, "; "))
	}
	err := refusal(cluster.Move{Live: mv.Live != ""})
	if onlyLocalDisks := err != nil && refusal(cluster.Move{Live: mv.Live != "", FromLocal: true}) == nil; !onlyLocalDisks {
		return err
	}
	own := h.CheckNow(ctx, mv.Service, cluster.NodeIDs{mv.From}, mv.Live)[mv.From]
	if slices.ContainsFunc(own.Problems, func(p cluster.Problem) bool { return p.Severity == cluster.Unshared && p.Affects(mv.Service) }) {
		return nil
	}
	return err
}

// CheckMigration returns an error if a node must not take over a running VM, whose XML is `live`.
func (h *healthChecks) CheckMigration(ctx context.Context, service, node, live string) error {
	if err := h.checkTarget(ctx, service, node, live); err == nil || !h.renew(ctx, service) {
		return err
	}
	return h.checkTarget(ctx, service, node, live)
}

func (h *healthChecks) checkTarget(ctx context.Context, service, node, live string) error {
	c, target, err := h.node(ctx, node)
	if err != nil {
		return fmt.Errorf("cannot check %s: %w", node, err)
	}
	return GuardMove(ctx, h, c, Move{Service: service, From: h.self, To: cluster.NodeIDs{target.ID}, Live: live})
}

// runningStorage returns the storage of a VM that runs on this node, or nil if it is not in cluster.conf.
func (h *healthChecks) runningStorage(ctx context.Context, service string) vmrecord.StorageMap {
	c, err := h.ActiveConfig(ctx)
	if err != nil || c.Service(service) == nil {
		return nil
	}
	return h.keeper(c).RunningStorage(ctx, *c.Service(service))
}

// CheckNow implements [Health].
func (h *healthChecks) CheckNow(ctx context.Context, service string, nodes cluster.NodeIDs, live string) map[cluster.NodeID]cluster.NodeHealth {
	questions := map[cluster.NodeID]health.Question{}
	var storage vmrecord.StorageMap
	if live != "" {
		storage = h.runningStorage(ctx, service)
	}
	for _, id := range nodes {
		questions[id] = health.Question{Services: []string{service}, Live: live, LiveStorage: storage}
	}
	answers := h.askChecks(ctx, checkTime, questions)
	reports := map[cluster.NodeID]cluster.NodeHealth{}
	h.query(context.WithoutCancel(ctx), func() {
		for _, id := range nodes {
			if m := h.core.Manager(); m != nil && h.core.View().Members.Has(id) {
				reports[id] = m.Health(id)
				if fresh := answers[id].Ready; live != "" && fresh != nil {
					reports[id] = m.WithPortless(id, fresh.ForMigration(service, reports[id]))
				}
			}
		}
	})
	for id := range reports {
		if fresh := answers[id].Ready; live != "" && fresh != nil && id != h.self {
			h.awaitsHook.Store(service, fresh.AwaitsHook(service))
		}
	}
	return reports
}

// checkBeforeRelocation has the nodes that a requested relocation concerns check the service, so that the manager
// decides on fresh reports. It returns a reason if the VM is busy, or if the owner would keep the locks on the VM's storage, because
// the relocation would then only restart the VM on the same node.
func (h *healthChecks) checkBeforeRelocation(ctx context.Context, a wire.Action) string {
	if a.Verb != cluster.Relocate {
		return ""
	}
	h.renew(ctx, a.Service)
	var owner cluster.NodeID
	questions := map[cluster.NodeID]health.Question{}
	h.query(ctx, func() {
		if m := h.core.Manager(); m != nil {
			r, _ := m.Ownership(a.Service)
			owner = r.Owner
		}
		for _, id := range h.core.View().Members {
			if leaves := owner != 0 && owner != a.Target; leaves && (a.Target == 0 || id == a.Target || id == owner) {
				questions[id] = health.Question{Services: []string{a.Service}, MigrateTo: map[string][]string{a.Service: {}}}
			}
		}
	})
	if report := h.askChecks(ctx, checkTime, questions)[owner].Ready; report != nil {
		return report.Problems[a.Service].Summary(readiness.RelocationBlocker, readiness.Busy)
	}
	return ""
}
