package daemon

import (
	"context"
	"errors"
	"syscall"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Quorum counts the votes of the ring, and changes them on all its members
// (package corosync). An error that wraps syscall.EINVAL says that the ring does
// not take that number, or that the node is not in it; syscall.ENOENT, that the
// ring has never seen the node.
type Quorum interface {
	Votes(ctx context.Context) (cluster.Tally, error)
	SetExpected(ctx context.Context, n int) error
	SetVotes(ctx context.Context, node cluster.NodeID, votes int) error
	// Kill ends a member of the ring at once: for the others it has failed.
	Kill(ctx context.Context, node cluster.NodeID) error
}

// voting reads and changes corosync's votes.
type voting struct {
	*link
	quorum   Quorum                        // nil: the votes are not counted
	counting chan struct{}                 // holds one while corosync is asked for the votes
	leaving  map[cluster.NodeID]*departing // the loop's: members that have announced their removal
}

const (
	tallyTime = 3 * time.Second  // for a count that is shown
	voteTime  = 20 * time.Second // for a change
)

// errNoVotes answers where the votes are not counted.
var errNoVotes = &wire.Refusal{Code: wire.Unsupported, Message: "Operation not supported"}

// tally asks the ring for its count; false: there was no answer in time. Only one
// question is under way at a time, as a ring that hangs leaves it open.
func (q *voting) tally(ctx context.Context) (cluster.Tally, bool) {
	if q.quorum == nil {
		return cluster.Tally{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, tallyTime)
	defer cancel()
	select {
	case q.counting <- struct{}{}:
	case <-ctx.Done():
		return cluster.Tally{}, false
	}
	t, err := wait.Call(ctx, func(ctx context.Context) (cluster.Tally, error) {
		defer func() { <-q.counting }()
		return q.quorum.Votes(ctx)
	})
	if err != nil {
		q.log.Warn("cannot get the votes from corosync; showing those in cluster.conf", "err", err)
	}
	return t, err == nil
}

// count puts the ring's own count in place of cmand's.
func count(m *cluster.VoteTable, t cluster.Tally) {
	m.Total, m.Quorum, m.Quorate = t.Total, t.Quorum, t.Quorate
	if !m.TwoNode { // else cman showed another number
		m.Expected = t.Expected
	}
	for i, n := range m.Nodes {
		m.Nodes[i].Links = t.Links[n.ID]
		if votes, ok := t.Nodes[n.ID]; ok {
			m.Nodes[i].Votes = votes
		}
	}
}

// change has the ring change something, and gives its refusal the C library's
// words.
func (q *voting) change(ctx context.Context, what string, f func(ctx context.Context) error) error {
	if q.quorum == nil {
		return errNoVotes
	}
	ctx, cancel := context.WithTimeout(ctx, voteTime)
	defer cancel()
	_, err := wait.Call(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, f(ctx) })
	if err == nil {
		return nil
	}
	q.log.Warn(what, "err", err)
	code := wire.Internal
	switch {
	case errors.Is(err, syscall.EINVAL), errors.Is(err, syscall.ENOENT):
		code = wire.Invalid
	case errors.Is(err, syscall.EBUSY):
		code = wire.Busy
	}
	return &wire.Refusal{Code: code, Message: wire.SystemError(err)}
}

// errInvalid refuses a number that no ring would take.
var errInvalid = &wire.Refusal{Code: wire.Invalid, Message: wire.SystemError(syscall.EINVAL)}

// SetExpected sets the expected votes of the whole ring, and has all members
// remember that for the configurations to come. What would leave the ring
// without quorum is refused (cman, "Quorum arithmetic"): corosync takes it where
// there is none now.
func (q *voting) SetExpected(ctx context.Context, n int) error {
	if n < 1 {
		return errInvalid
	}
	by := server.Caller(ctx)
	var votes int
	if !q.query(ctx, func() { by, votes = q.userAtNode(by), q.votesAfterWait() }) {
		return errStopping
	}
	if votes > 0 && !dissolves(n, votes) { // the members take the arbiter's vote again, and keep depending on it
		q.runOnLoop(ctx, func() []local.Effect { return q.core.Expect(time.Now(), max(n, votes), by) })
		return nil
	}
	if t, ok := q.tally(ctx); ok && !t.TwoNode {
		if dissolves(n, t.Total) {
			return errInvalid
		}
		n = max(n, t.Total) // cman took less, which came to the same; corosync does not
	}
	return q.expect(ctx, n, by)
}

// votesAfterWait returns the votes of the ring and its arbiter while the members wait for newer
// state, and otherwise 0. It runs on the loop.
func (q *voting) votesAfterWait() int {
	if m, c := q.core.Manager(), q.conf(); m != nil && m.Outdated() && c.Arbiter != nil {
		return c.VotesOf(q.core.View().Online) + c.Arbiter.Votes
	}
	return 0
}

// dissolves reports whether votes so many are too few for a quorum.
func dissolves(expected, total int) bool { return max(expected, total)/2+1 > total }

// expect is SetExpected for any caller. All replicas hear of it, so that no
// configuration to come sets it back.
func (q *voting) expect(ctx context.Context, n int, by string) error {
	err := q.change(ctx, "cannot set the expected votes", func(ctx context.Context) error { return q.quorum.SetExpected(ctx, n) })
	if err == nil {
		q.runOnLoop(ctx, func() []local.Effect { return q.core.Expect(time.Now(), n, by) })
	}
	return err
}

// maxVotes is the most that a node can have (cman, "leave, kill, expected, votes,
// wait, version, debug").
const maxVotes = 255

// SetVotes gives a node, or the local one, so many votes, within the limits of
// SetExpected.
func (q *voting) SetVotes(ctx context.Context, name string, votes int) error {
	_, node, err := q.node(ctx, name)
	switch {
	case err != nil:
		return err
	case votes < 0 || votes > maxVotes:
		return errInvalid
	}
	if t, ok := q.tally(ctx); ok && !t.TwoNode {
		if was, here := t.Nodes[node.ID]; here && dissolves(t.Expected, t.Total-was+votes) {
			return errInvalid
		}
	}
	by := server.Caller(ctx)
	err = q.change(ctx, "cannot set a node's votes", func(ctx context.Context) error { return q.quorum.SetVotes(ctx, node.ID, votes) })
	if err == nil {
		q.log.Warn("votes changed", "node", node.Name, "votes", votes, "by", by)
	}
	return err
}

// KillNode puts a node out of the ring.
func (q *voting) KillNode(ctx context.Context, name string) error {
	if name == "" {
		return &wire.Refusal{Code: wire.UnknownNode, Message: "no node was specified"}
	}
	_, node, err := q.node(ctx, name)
	if err != nil {
		return err
	}
	q.log.Warn("evicting a node on request", "node", node.Name, "by", server.Caller(ctx))
	return q.change(ctx, "cannot evict the node", func(ctx context.Context) error { return q.quorum.Kill(ctx, node.ID) })
}
