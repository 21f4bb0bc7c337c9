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

// Quorum reads corosync's votes, and changes them on all online nodes (package corosync). An error that
// wraps syscall.EINVAL means that corosync rejects the number, or that the node is offline. syscall.ENOENT
// means that corosync has never seen the node.
type Quorum interface {
	Votes(ctx context.Context) (cluster.Tally, error)
	SetExpected(ctx context.Context, n int) error
	SetVotes(ctx context.Context, node cluster.NodeID, votes int) error
	// Kill stops a node's corosync at once. The other nodes treat that as a failure.
	Kill(ctx context.Context, node cluster.NodeID) error
}

// voting reads and changes corosync's votes.
type voting struct {
	*link
	quorum   Quorum
	witness  Witness
	counting chan struct{}                 // semaphore for querying corosync's votes
	leaving  map[cluster.NodeID]*departing // members that announced that they leave permanently; owned by the event loop
}

const (
	tallyTime = 3 * time.Second  // timeout for querying the votes
	voteTime  = 20 * time.Second // timeout for changing the votes
)

// tally queries corosync's votes, and returns false if it gets no answer in time. Only one query runs at a
// time, because a query to a hung corosync never returns.
func (q *voting) tally(ctx context.Context) (cluster.Tally, bool) {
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

// count replaces the votes that cmand has computed with those of corosync.
func count(m *cluster.VoteTable, t cluster.Tally) {
	m.Total, m.Quorum, m.Quorate = t.Total, t.Quorum, t.Quorate
	if !m.TwoNode { // with two_node, cman showed a different number than corosync
		m.Expected = t.Expected
	}
	for i, n := range m.Nodes {
		m.Nodes[i].Links = t.Links[n.ID]
		if votes, ok := t.Nodes[n.ID]; ok {
			m.Nodes[i].Votes = votes
		}
	}
}

// change calls f, which changes something in corosync. It converts an error to an API refusal with the
// strerror(3) text.
func (q *voting) change(ctx context.Context, what string, f func(ctx context.Context) error) error {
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

// errInvalid refuses an invalid number of votes.
var errInvalid = &wire.Refusal{Code: wire.Invalid, Message: wire.SystemError(syscall.EINVAL)}

// SetExpected sets the expected votes on all nodes, and makes the members keep that value across
// configuration updates. It refuses a value that would leave the cluster without quorum
// (docs/dev/rhcs/cman.md, "Quorum arithmetic"). corosync itself would accept such a value while the cluster
// is inquorate.
func (q *voting) SetExpected(ctx context.Context, n int) error {
	if n < 1 {
		return errInvalid
	}
	if err := q.checkPeerOff(ctx, n == 1); err != nil {
		return err
	}
	by := server.Caller(ctx)
	var votes int
	if !q.query(ctx, func() { by, votes = q.userAtNode(by), q.votesAfterWait() }) {
		return errStopping
	}
	if votes > 0 && !dissolves(n, votes) {
		// The members are waiting for an absent node that may have newer state, and have given up the
		// arbiter's vote meanwhile. This request ends the wait and restores that vote, so the expected votes
		// must include it.
		q.runOnLoop(ctx, func() []local.Effect { return q.core.Expect(time.Now(), max(n, votes), by) })
		return nil
	}
	if t, ok := q.tally(ctx); ok && !t.TwoNode {
		if dissolves(n, t.Total) {
			return errInvalid
		}
		// corosync rejects a value below the current total. cman accepted such a value and treated it as the
		// total.
		n = max(n, t.Total)
	}
	return q.expect(ctx, n, by)
}

// votesAfterWait returns the votes of the online nodes and the arbiter while the members wait for an absent
// node that may have newer state, and otherwise 0. It runs on the event loop.
func (q *voting) votesAfterWait() int {
	if m, c := q.core.Manager(), q.conf(); m != nil && m.Outdated() && c.Arbiter != nil {
		return c.VotesOf(q.core.View().Online) + c.Arbiter.Votes
	}
	return 0
}

// dissolves reports whether the given total of votes is too small for a quorum with the given expected votes.
func dissolves(expected, total int) bool { return max(expected, total)/2+1 > total }

// expect sets the expected votes in corosync without further checks. It then multicasts the value, so that a
// later configuration update does not reset it.
func (q *voting) expect(ctx context.Context, n int, by string) error {
	err := q.change(ctx, "cannot set the expected votes", func(ctx context.Context) error { return q.quorum.SetExpected(ctx, n) })
	if err == nil {
		q.runOnLoop(ctx, func() []local.Effect { return q.core.Expect(time.Now(), n, by) })
	}
	return err
}

// maxVotes is the maximum number of votes of a node
// (docs/dev/rhcs/cman.md, "leave, kill, expected, votes, wait, version, debug").
const maxVotes = 255

// SetVotes sets the votes of a node, or of this node if name is empty. Like SetExpected, it refuses a value
// that would leave the cluster without quorum.
func (q *voting) SetVotes(ctx context.Context, name string, votes int) error {
	_, node, err := q.node(ctx, name)
	switch {
	case err != nil:
		return err
	case votes < 0 || votes > maxVotes:
		return errInvalid
	}
	if err := q.checkPeerOff(ctx, votes > 1); err != nil {
		return err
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

// KillNode evicts a node from the corosync membership.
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
