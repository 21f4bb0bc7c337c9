package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// errSilent is the error for a request that was not answered within lockTime.
var errSilent = errors.New("the request was not confirmed in time; check for a slow or full disk and for cluster network failures, and run clustat before retrying")

// errStopping is the error for a request that reaches an exiting daemon.
var errStopping = &wire.Refusal{Code: wire.Internal, Message: "cmand is stopping"}

// lockTime is how long a request to lock or unlock waits for its reply. clusvcadm waits for 5 seconds
// (docs/dev/rhcs/clusvcadm.md, "Locking").
const lockTime = 4 * time.Second

// unsure is the message for a request that was multicast but not answered.
const unsure = "the request may still take effect; check with clustat"

// request multicasts an event and waits for the manager's Reply. The given callback builds the event for
// the ID that the Reply will carry. If ctx is canceled, the request is withdrawn if possible, and the error
// states whether it was withdrawn.
func (l *link) request(ctx context.Context, event func(id string) rgmanager.Event) (reply, error) {
	ch := make(chan reply, 1)
	id, quorum := "", false
	ok := l.runOnLoop(ctx, func() (effects []local.Effect) {
		if id, effects, quorum = l.core.Request(time.Now(), event); quorum {
			l.replies[id] = ch
		}
		return effects
	})
	switch {
	case !ok:
		return reply{}, errStopping
	case !quorum:
		return reply{Result: cluster.NoQuorum}, nil
	}
	select {
	case r := <-ch:
		return r, nil
	case <-ctx.Done():
		withdrawn := false
		if !l.query(context.WithoutCancel(ctx), func() { delete(l.replies, id); withdrawn = l.core.Withdraw(id) }) {
			// The event loop has stopped, so this goroutine may read the core.
			withdrawn = !l.core.HandedOn(id)
		}
		select {
		case r := <-ch: // the reply arrived meanwhile
			return r, nil
		default:
		}
		l.log.Warn("request timed out or was canceled", "id", id, "withdrawn", withdrawn)
		if !withdrawn {
			return reply{}, fmt.Errorf("%w; %s", context.Cause(ctx), unsure)
		}
		return reply{}, fmt.Errorf("%w; the request was withdrawn", context.Cause(ctx))
	case <-l.stopped:
		if l.core.HandedOn(id) {
			return reply{}, &wire.Refusal{Code: wire.Internal, Message: errStopping.Message + "; " + unsure}
		}
		return reply{}, errStopping
	}
}

// Act carries out a clusvcadm action.
func (d *Daemon) Act(ctx context.Context, a wire.Action) (wire.Answer, error) {
	if refusal := ""; a.Verb == cluster.MaintenanceOn && !a.Force {
		if d.query(ctx, func() { refusal = d.core.MaintenanceRefusal() }); refusal != "" {
			return wire.Answer{Result: cluster.InvalidOperation, Problem: refusal}, nil
		}
	}
	if a.Verb != cluster.Lock && a.Verb != cluster.Unlock && !a.Brief {
		d.awaitKeyChange(ctx)
		d.awaitJoiners(ctx)
	}
	if refusal := d.checkBeforeRelocation(ctx, a); refusal != "" {
		d.log.Warn("refusing to relocate the VM", "service", a.Service, "reason", refusal)
		answer := wire.Answer{Result: cluster.RunsOnOriginal, Problem: refusal}
		if a.DryRun {
			answer.DryRun = &cluster.DryRun{Steps: []string{}, Problem: refusal, NotReady: true}
		}
		return answer, nil
	}
	if a.DryRun {
		answers, err := d.dryRuns(ctx, []wire.Action{a})
		return d.warnOfLastCopies(ctx, a, answers[0]), err
	}
	by := server.Caller(ctx)
	if a.Verb == cluster.Enable {
		d.acceptReplacements(ctx, a.Service)
	}
	if refusal := ""; a.Verb == cluster.Relocate {
		if d.query(ctx, func() { refusal = d.relocationRefusal(a.Service) }); refusal != "" {
			d.log.Warn("refusing to relocate the VM", "service", a.Service, "reason", refusal)
			return wire.Answer{Result: cluster.RunsOnOriginal, Problem: refusal}, nil
		}
	}
	caller := ctx
	if a.Verb == cluster.Lock || a.Verb == cluster.Unlock {
		var cancel func()
		ctx, cancel = context.WithTimeoutCause(ctx, lockTime, errSilent)
		defer cancel()
	}
	began := now()
	r, err := d.request(ctx, func(id string) rgmanager.Event { return d.toRequest(id, by, a) })
	if errors.Is(err, errSilent) && caller.Err() == nil {
		return wire.Answer{Result: cluster.TryAgain, Problem: err.Error()}, nil
	}
	answer := wire.Answer{Result: r.Result, Owner: r.Owner, Problem: r.Problem, Declined: r.Declined}
	answer = d.withDroppedDefinitions(ctx, a, began, answer)
	return d.warnOfLastCopies(ctx, a, d.withPowerOffs(a, began, answer)), err
}

// joinWait is how long after a membership change a request waits for the nodes that are joining.
// It covers their first health check.
const joinWait = 12 * time.Second

// awaitJoiners waits until the nodes that have just joined have reported which services they run. Without the
// wait, a request right after the start of a node would be refused with "try again".
func (d *Daemon) awaitJoiners(ctx context.Context) {
	pending := false
	check := func() {
		m := d.core.Manager()
		pending = m != nil && m.AwaitsProbe() && time.Since(d.lastView) < joinWait
	}
	for d.query(ctx, check) && pending && ctx.Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
}

// node finds a node in the active configuration by name, ignoring case. An empty name means this node. The
// caller must not modify the results.
func (l *link) node(ctx context.Context, name string) (c *conf.Config, node conf.Node, err error) {
	if c, err = l.ActiveConfig(ctx); err != nil {
		return nil, node, err
	}
	found := false
	for _, n := range c.Nodes {
		if strings.EqualFold(n.Name, name) || name == "" && n.ID == l.self {
			node, found = n, true
		}
	}
	if !found {
		return nil, node, &wire.Refusal{Code: wire.UnknownNode, Message: fmt.Sprintf("no node %q in cluster.conf%s", name, suggestNodes(c.Nodes, name))}
	}
	return c, node, nil
}

// suggestNodes returns a message suffix that lists the nodes for which the given name is an abbreviation.
func suggestNodes(nodes []conf.Node, name string) string {
	var matches []string
	for _, n := range nodes {
		if rest, ok := strings.CutPrefix(strings.ToLower(n.Name), strings.ToLower(name)); ok && strings.IndexAny(rest, ".-_") == 0 {
			matches = append(matches, n.Name)
		}
	}
	if len(matches) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(matches, " or ") + "?"
}

// userAtNode returns user@node for this node, such as root@node1. It runs on the loop.
func (l *link) userAtNode(user string) string {
	name := l.self.String()
	if n := l.conf().NodeByID(l.self); n != nil {
		name = n.Name
	}
	return cmp.Or(user, "unknown") + "@" + name
}

// toRequest converts a clusvcadm action to the manager's event. It runs on the loop.
func (l *link) toRequest(id, user string, a wire.Action) rgmanager.Request {
	return rgmanager.Request{ID: id, From: l.self, At: now(), By: l.userAtNode(user), Verb: a.Verb, Service: a.Service,
		Target: a.Target, ByDomain: a.ByDomain, Brief: a.Brief}
}
