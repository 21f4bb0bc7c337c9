package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// ErrOverdue says that the daemon was told to end, and could not do so in good order
// in time: something hangs. Its machines are left alone, and may still run.
var ErrOverdue = errors.New("shutdown timed out with operations still pending")

const (
	// leaveTime is how long a daemon that is leaving waits when nothing is left to
	// be stopped, and beyond a stop's own time-out when there is.
	leaveTime = 10 * time.Second
	// stopTime is the time-out of a machine whose configuration does not say it.
	stopTime = 2 * time.Minute
	// agentsTime is the same for a service: one agent that hangs is killed within it,
	// and the others have their turn.
	agentsTime = 6 * time.Minute
)

// patience sets until when a daemon that is leaving waits. The deadline starts again
// whenever a planned stop makes progress on any node, because this one may have to wait for
// dependants or keep its vote. It is the longest stop time-out of the services that remain.
func (c *Core) patience() {
	if !c.leaving || c.ended || c.overdue || c.stoppingStorage && c.storageReport().DLM {
		return
	}
	m, left := c.replica.Manager(), c.occupants()
	if m != nil {
		left += m.StopSteps()
	}
	if !c.leaveBy.IsZero() && left == c.left {
		return
	}
	wait := leaveTime
	if left > 0 {
		if m.OnlyVotes(c.local) {
			wait += storageShutdownTimeout
		}
		awaited := func(id cluster.NodeID) bool { return id == c.local || m.Empties(id) }
		for _, svc := range c.Conf().Services {
			if svc.VM != nil {
				wait = max(wait, leaveTime+cmp.Or(svc.VM.StopTimeout, stopTime))
			} else if slices.ContainsFunc(m.MayRunOn(svc.FullName()), awaited) {
				wait = max(wait, leaveTime+agentsTime)
			}
		}
		if c.host && c.Conf().ShutdownPolicy == conf.ShutdownMigrate {
			wait += c.Conf().ShutdownTimeout
		}
	}
	c.left, c.leaveBy = left, c.now.Add(wait)
}

// leaveTimedOut ends a daemon whose deadline has passed. One that only waits for other nodes
// still leaves gracefully, so that their fault does not get it fenced.
func (c *Core) leaveTimedOut() {
	switch m := c.replica.Manager(); {
	case m == nil: // nothing was begun here
		c.finish(ErrLeft)
	case m.OnlyVotes(c.local) && !c.overdue:
		c.log(slog.LevelError, "the other nodes have not stopped their services and storage in time; leaving although they need this node's vote")
		c.overdue, c.leaveBy = true, c.now.Add(leaveTime)
		c.depart()
	default:
		c.finish(ErrOverdue)
	}
}

// LeaveAll is Leave for all members at once, so that no service moves between them.
func (c *Core) LeaveAll(now time.Time) []Effect {
	if c.replica.Manager() == nil {
		return c.Leave(now, c.host)
	}
	c.begin(now)
	c.multicast(rgmanager.Leaving{Node: c.local, At: c.stamp(), All: true})
	return append(c.end(), c.Leave(now, c.host)...)
}

// followLeaveAll notes that another member has told this one to leave.
func (c *Core) followLeaveAll(events []rgmanager.Event) {
	for _, ev := range events {
		if l, ok := ev.(rgmanager.Leaving); ok && l.All && !c.leaving && c.replica.Manager().Leaves(c.local) {
			c.leaving = true
			c.log(slog.LevelInfo, "Shutting down", "by", c.Conf().NodeName(l.Node))
		}
	}
}

// depart ends a daemon that the manager has released, when no stop is under way any more
// and the others have its state.
func (c *Core) depart() {
	if !c.released && !c.overdue {
		return
	}
	for _, tasks := range c.work {
		if slices.ContainsFunc(tasks, func(t *Task) bool { _, stops := t.Action.(rgmanager.Stop); return stops }) {
			return
		}
	}
	if c.replica.Alone() {
		return // the others would have to begin anew
	}
	if m := c.replica.Manager(); m == nil || !m.Quorate || m.Released(c.local) || c.overdue && m.OnlyVotes(c.local) { // otherwise a new quorum must stop its services gracefully
		if !c.awaitStorageStop() {
			c.finish(ErrLeft)
		}
	}
}

// occupants counts the services that have this node for their owner or may run here, as at
// the end of a migration, or that something is being done with here.
func (c *Core) occupants() int {
	n := 0
	for key := range c.work {
		if m := c.replica.Manager(); key != configKey && key != unfenceKey && m != nil {
			if record, _ := m.Record(key); record.Owner != c.local {
				n++
			}
		}
	}
	if m := c.replica.Manager(); m != nil {
		for i := range m.Conf().Services {
			name := m.Conf().Services[i].FullName()
			if record, ok := m.Record(name); ok && (record.Owner == c.local || m.Keeps(name, c.local)) {
				n++
			}
		}
	}
	return n
}

// LeaveCluster ends this daemon in good order. That moves or stops what runs here, so
// it is refused unless l.Force is set, as the resource manager did (cman, "leave, kill, expected, votes, wait, version, debug").
func (d *Daemon) LeaveCluster(ctx context.Context, l wire.Leaving) error {
	var running []string
	votes := 0
	if !d.query(ctx, func() {
		for _, s := range d.status().Services {
			if (s.Owner == d.local || l.All && s.Owner != 0) && busy(s.State) {
				running = append(running, s.Name)
			}
		}
		if n := d.conf().NodeByID(d.local); n != nil && !d.conf().TwoNode {
			votes = n.Votes
		}
	}) {
		return errStopping
	}
	if len(running) > 0 && !l.Force {
		d.log.Info("refusing to leave the cluster: services are running on this node", "services", fmt.Sprint(running))
		return &wire.Refusal{Code: wire.Busy, Message: wire.SystemError(syscall.EBUSY)}
	}
	d.log.Info("leaving the cluster on request", "remove", l.Remove, "all", l.All, "by", server.Caller(ctx))
	if l.All {
		d.runOnLoop(ctx, func() []Effect { return d.core.LeaveAll(time.Now()) })
		return nil
	}
	if l.Remove && votes > 0 {
		if t, ok := d.tally(ctx); ok {
			if now, ok := t.Nodes[d.local]; ok {
				votes = now
			}
		}
		d.broadcastAside(ctx, aside{Removal: &removal{votes}})
	}
	d.Leave()
	return nil
}

// busy reports whether a service in that state has something running on its
// owner, or may have.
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
	known cluster.NodeIDs // the members that have heard it
	left  bool            // its daemon has ended in good order; its ring is still to go
}

// departed lowers the expected votes once a node has gone that had announced its
// removal. Of the members that heard that, the lowest does it. A node that died on the
// way has failed, and its votes stay.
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
			if gone.left { // it is back
				delete(q.leaving, id)
			}
		case !v.Online.Has(id):
			delete(q.leaving, id)
			if lowest(gone.known, v.Members) == q.local {
				q.wg.Go(func() { q.lower(ctx, id, gone.votes) })
			}
		}
	}
}

// lowest is the lowest node that is in both sets; 0: none is.
func lowest(a, b cluster.NodeIDs) cluster.NodeID {
	for _, id := range a {
		if b.Has(id) {
			return id
		}
	}
	return 0
}

// lowerPause is between attempts to lower the expected votes: a ring that has
// just changed may not answer at once.
const lowerPause = 5 * time.Second

// lower takes votes off the expected ones.
func (q *voting) lower(ctx context.Context, gone cluster.NodeID, votes int) {
	if q.quorum == nil {
		return
	}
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
