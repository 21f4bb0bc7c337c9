package resource

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Check runs the status checks that are due for a group that should be running on this node, and repairs
// failed independent subtrees (docs/dev/rhcs/services.md, "Independent and non-critical subtrees"). If
// cluster.conf has changed, it first applies the changes to the group. An error means that the group's
// health is unknown.
func (h *Host) Check(ctx context.Context, text, name string) (cluster.Health, error) {
	g, free, err := h.take(ctx, name, false)
	if err != nil {
		return cluster.Health{}, err
	}
	defer free()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h.yield(g, cancel, true)
	defer h.yield(g, nil, false)
	health, err := h.examine(ctx, g, text, name)
	if ctx.Err() != nil { // The check was canceled and its agents were killed, so the result is meaningless.
		return cluster.Health{}, context.Cause(ctx)
	}
	return health, err
}

// yield stores the function that cancels a group's running check, and whether other operations may cancel the
// check.
func (h *Host) yield(g *hostGroup, check context.CancelFunc, yields bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	g.check, g.yields = check, yields
}

func (h *Host) examine(ctx context.Context, g *hostGroup, text, name string) (cluster.Health, error) {
	if len(h.runner.Journal.Records(name)) == 0 {
		return cluster.Health{Detail: "none of its resources were started on this node"}, nil
	}
	if g.now == nil || g.now.text != text || g.now.tree.lacksAgent(name) {
		next, err := h.readFor(ctx, text, name, missingAtCheck)
		if err != nil {
			return cluster.Health{}, err
		}
		check := g.check
		h.yield(g, check, false)
		if err := h.reconfigure(cluster.WithOrders(ctx, cluster.Orders{Requested: true}), g, next, name); err != nil {
			health := unwell(name, fmt.Errorf("cannot apply the new configuration: %w", err))
			health.ByUpdate = true
			return health, nil
		}
		h.yield(g, check, true)
	}
	p := g.now.tree.group(name)
	if p == nil {
		return cluster.Health{OK: true}, nil // the group was removed, and is about to be stopped
	}
	found, err := h.checkGroup(ctx, g, name, p)
	if err != nil {
		return unwell(name, err), nil
	}
	if found.Err != nil {
		return unwell(name, found.Err), nil
	}
	if found.Verdict() != 0 && ctx.Err() == nil {
		h.yield(g, g.check, false)
		if err := h.repair(ctx, name, found); err != nil {
			return unwell(name, err), nil
		}
	}
	health := cluster.Health{OK: true, Partial: h.runner.Partial(p), FailedResources: strings.Join(h.runner.givenUp(p), ", ")}
	if health.Partial && len(found.Causes) > 0 {
		health.Failure = cluster.FailureOf(found.Causes[0], name, "status")
	}
	return health, nil
}

// checkGroup checks all TreeNodes of a group. A TreeNode that was never started fails its independent subtree. Outside
// such a subtree, a TreeNode that was never started indicates an interrupted start, which is resumed before
// the checks run.
func (h *Host) checkGroup(ctx context.Context, g *hostGroup, name string, p *TreeNode) (Report, error) {
	if m := h.missing(p, false); m != nil {
		h.Note(name, m.Resource.FullName()+" was never started: resuming the start")
		check := g.check
		h.yield(g, check, false)
		if err := h.runner.Resume(ctx, p); err != nil {
			return Report{}, err
		}
		h.yield(g, check, true)
	}
	return h.runner.Check(ctx, p), nil
}

// unwell returns the health of a group that has failed with err.
func unwell(name string, err error) cluster.Health {
	return cluster.Health{Detail: err.Error(), Failure: cluster.FailureOf(err, name, "status")}
}

// repair restarts the subtrees that a check found broken, or leaves non-critical ones stopped.
func (h *Host) repair(ctx context.Context, name string, found Report) error {
	for _, cause := range found.Causes {
		h.Note(name, cause.Error())
	}
	h.Note(name, fmt.Sprintf("Some independent resources in %s failed; Attempting inline recovery", name))
	survived, err := h.runner.Repair(ctx, found)
	for _, failure := range survived {
		h.Note(name, failure.Error())
	}
	if err != nil {
		h.Note(name, fmt.Sprintf("Inline recovery of %s failed", name))
		return fmt.Errorf("inline recovery of %s failed: %w", name, err)
	}
	if len(survived) == 0 {
		h.Note(name, fmt.Sprintf("Inline recovery of %s complete", name))
	}
	return nil
}

// reconfigure applies a new cluster.conf to a group: it stops the changed resources and starts them again
// (docs/dev/rhcs/services.md, "A new configuration"). While an agent for the group is missing, or one of
// its elements is invalid, the group keeps running with its old configuration.
func (h *Host) reconfigure(ctx context.Context, g *hostGroup, next *reading, name string) error {
	before := cmp.Or(h.runner.Journal.text(name), next.text)
	if g.now != nil {
		before = g.now.text
	}
	from, to := next.tree, next.tree
	if before != next.text {
		var err error
		if from, to, err = h.compare(before, next); err != nil {
			return err
		}
	}
	if !next.tree.whole(name) {
		if g.now == nil {
			g.now = &reading{before, next.agents, from, next.at}
		}
		return nil
	}
	was, is := from.group(name), to.group(name)
	if was != nil && is != nil {
		if err := h.runner.StopChanged(ctx, was); err != nil {
			return err
		}
		if err := h.runner.stopStrays(ctx, is); err != nil {
			return err
		}
		h.runner.forget(was)
		if err := h.runner.StartChanged(ctx, is); err != nil {
			return err
		}
	}
	if err := h.follow(g, name, next); err != nil {
		// The group keeps running. A restarted daemon would apply the changes again.
		h.Note(name, "cannot record the service's new configuration: "+err.Error())
	}
	return nil
}

// compare returns the trees of the old and the next cluster.conf, as marked by Compare. The result is
// cached, so that it is computed once for all groups.
func (h *Host) compare(old string, next *reading) (from, to *Tree, err error) {
	h.reading.Lock()
	defer h.reading.Unlock()
	if c := h.change; c.next == next && c.old == old {
		return c.oldTree, c.newTree, nil
	}
	if from, err = parse(next.agents, old); err == nil {
		to, err = parse(next.agents, next.text)
	}
	if err != nil {
		return nil, nil, err
	}
	Compare(from, to)
	h.change = transition{old, next, from, to}
	return from, to, nil
}
