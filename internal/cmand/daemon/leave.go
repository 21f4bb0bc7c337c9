package daemon

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// LeaveCluster makes this daemon leave gracefully. That would move or stop the running services, so it is
// refused while there are any, unless l.Force is set. RHCS did the same
// (docs/dev/rhcs/cman.md, "leave, kill, expected, votes, wait, version, debug").
func (d *Daemon) LeaveCluster(ctx context.Context, l wire.Leaving) error {
	var running []string
	votes := 0
	if !d.query(ctx, func() {
		for _, s := range d.status().Services {
			if (s.Owner == d.self || l.All && s.Owner != 0) && busy(s.State) {
				running = append(running, s.Name)
			}
		}
		if n := d.conf().NodeByID(d.self); n != nil && !d.conf().TwoNode {
			votes = n.Votes
		}
	}) {
		return errStopping
	}
	if len(running) > 0 && !l.Force {
		// cman_tool leave -w repeats its request five times a second.
		d.log.Debug("refusing to leave the cluster: services are running on this node", "services", fmt.Sprint(running))
		return &wire.Refusal{Code: wire.Busy, Message: wire.SystemError(syscall.EBUSY)}
	}
	d.log.Info("leaving the cluster on request", "remove", l.Remove, "all", l.All, "by", server.Caller(ctx))
	d.noteLeave(ctx, l.All)
	if l.All {
		d.runOnLoop(ctx, func() []local.Effect { return d.core.LeaveAll(time.Now()) })
		return nil
	}
	if l.Remove && votes > 0 {
		if t, ok := d.tally(ctx); ok {
			if now, ok := t.Nodes[d.self]; ok {
				votes = now
			}
		}
		d.broadcastUnreplicated(ctx, unreplicated{Removal: &removal{votes}})
	}
	d.Leave()
	return nil
}

// noteLeave records who has asked this node, or all nodes, to leave. The entry is sent before the departure, so this
// node's history gets it too.
func (d *Daemon) noteLeave(ctx context.Context, all bool) {
	d.runOnLoop(ctx, func() []local.Effect {
		if d.core.Manager() == nil {
			return nil
		}
		entry := cluster.Entry{What: cluster.EntryShutdown, By: d.userAtNode(server.Caller(ctx)), From: d.self}
		if !all {
			entry.What, entry.NodeName = cluster.EntryLeaveRequest, d.conf().NodeName(d.self)
			entry.To = d.self
		}
		return d.core.Multicast(time.Now(), rgmanager.Noted{Entry: entry})
	})
}

// busy reports whether a service in this state prevents an unforced leave. A Failed service does not, although
// its resources may still be running.
func busy(s cluster.State) bool {
	switch s {
	case cluster.Stopped, cluster.Disabled, cluster.Failed:
		return false
	}
	return true
}

// departing is a member that has announced its removal.
type departing struct {
	votes int
	known cluster.NodeIDs // the members that received the announcement
	left  bool            // whether its cmand has left cleanly while its corosync is still online
}

// departed lowers the expected votes once a node that announced its removal is offline. Of the members that
// received the announcement, the one with the lowest ID makes the change. A node that dies while leaving has
// failed, and its votes are still expected.
func (q *voting) departed(ctx context.Context, v cluster.View) {
	for id, gone := range q.leaving {
		for _, l := range v.Left {
			if l.Node == id {
				gone.left = l.Reason == cluster.LeftCleanly
				if !gone.left {
					delete(q.leaving, id)
				}
			}
		}
		switch {
		case q.leaving[id] == nil:
		case v.Members.Has(id):
			if gone.left { // the node has rejoined
				delete(q.leaving, id)
			}
		case !v.Online.Has(id):
			delete(q.leaving, id)
			if lowest(gone.known, v.Members) == q.self {
				q.wg.Go(func() { q.lower(ctx, id, gone.votes) })
			}
		}
	}
}

// lowest returns the lowest node ID that is in both sets, or 0 if there is none.
func lowest(a, b cluster.NodeIDs) cluster.NodeID {
	for _, id := range a {
		if b.Has(id) {
			return id
		}
	}
	return 0
}

// lowerPause is the time between attempts to lower the expected votes. corosync may not answer right after a
// membership change.
const lowerPause = 5 * time.Second

// lower subtracts the votes of a removed node from the expected votes.
func (q *voting) lower(ctx context.Context, gone cluster.NodeID, votes int) {
	for range 5 {
		if t, ok := q.tally(ctx); ok {
			if t.TwoNode || t.Expected-votes < 1 {
				return
			}
			err := q.expect(ctx, max(t.Expected-votes, t.Total), fmt.Sprintf("node %d, which left permanently", gone))
			if err == nil {
				q.log.Info("lowering expected votes for a removed node", "node", gone, "votes", votes)
				return
			}
		}
		if wait.Sleep(ctx, lowerPause) != nil {
			return
		}
	}
	q.log.Error("expected votes still include a removed node; lower them with cman_tool expected", "node", gone, "votes", votes)
}
