package corosync

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// Votes returns corosync's current vote tally and link states.
func (c *Corosync) Votes(ctx context.Context) (cluster.Tally, error) {
	nodes := c.ringConfig().Nodes
	v, err := answer(ctx, c, func() (cluster.Tally, error) { return votes(c.Local(), nodes) })
	if err != nil {
		return cluster.Tally{}, fmt.Errorf("cannot read the votes from corosync: %w", err)
	}
	peers, err := answer(ctx, c, func() ([]peerStatus, error) { return peerStatuses(nodes) })
	if err != nil {
		return cluster.Tally{}, fmt.Errorf("cannot read the link states from corosync: %w", err)
	}
	v.Links = map[cluster.NodeID][]bool{}
	for i, n := range nodes {
		if n.ID != c.Local() && peers[i].links != nil {
			v.Links[n.ID] = peers[i].links
		}
	}
	return v, nil
}

// SetExpected sets the expected votes, from which quorum is calculated, on all members. The value lasts
// until corosync reloads its configuration, unless it is also set in [RingConfig.ExpectedOverride]. SetExpected
// returns syscall.EINVAL if votequorum rejects n because the members would have too few votes for quorum.
func (c *Corosync) SetExpected(ctx context.Context, n int) error {
	err := error(syscall.EINVAL)
	if n > 0 { // 0 is rejected here, because corosync gives it a special meaning
		_, err = answer(ctx, c, func() (struct{}, error) { return struct{}{}, setExpected(n) })
	}
	if err != nil {
		return fmt.Errorf("cannot set expected votes to %d: %w", n, err)
	}
	return nil
}

// SetVotes changes a node's votes on all members until the next reload. It returns syscall.EINVAL if
// votequorum rejects the value, and syscall.ENOENT if the node has never been a member.
func (c *Corosync) SetVotes(ctx context.Context, node cluster.NodeID, votes int) error {
	err := error(syscall.EINVAL)
	if votes >= 0 {
		_, err = answer(ctx, c, func() (struct{}, error) { return struct{}{}, setVotes(node, votes) })
	}
	if err != nil {
		return fmt.Errorf("cannot set the votes of node %d to %d: %w", node, votes, err)
	}
	return nil
}

// Kill makes a member's corosync exit immediately (corosync-cfgtool(8)). The other nodes see a failure,
// not a clean departure. Kill returns syscall.EINVAL if the node is not a member.
func (c *Corosync) Kill(ctx context.Context, node cluster.NodeID) error {
	inRing, _, err := c.Reaches(ctx, node)
	if err == nil && !inRing {
		err = fmt.Errorf("it is not a cluster member: %w", syscall.EINVAL)
	}
	if err == nil {
		err = cfgtool(ctx, "-k", strconv.Itoa(int(node)))
	}
	if err != nil {
		return fmt.Errorf("cannot kill node %d: %w", node, err)
	}
	return nil
}

// Reaches reports whether a node is in this node's membership (`inRing`) and whether the node is reachable
// (`received`). A node is reachable if a packet arrives from it on any link within four knet ping intervals
// (timing.Timeouts.Probe), so the call takes that long for an unreachable node. With transports other than
// knet, the two results are equal. Both are false for a node that is not configured.
func (c *Corosync) Reaches(ctx context.Context, node cluster.NodeID) (inRing, received bool, err error) {
	return c.reaches(ctx, node, false)
}

func (c *Corosync) reaches(ctx context.Context, node cluster.NodeID, countPast bool) (inRing, received bool, err error) {
	set := c.ringConfig()
	at := slices.IndexFunc(set.Nodes, func(n Node) bool { return n.ID == node })
	if at < 0 {
		return false, false, nil
	}
	t := set.timeouts()
	var before peerStatus
	for asked, began := false, time.Now(); ; asked = true {
		found, err := answer(ctx, c, func() ([]peerStatus, error) { return peerStatuses(set.Nodes[at : at+1]) })
		if err != nil {
			return false, false, fmt.Errorf("cannot read the state of node %d from corosync: %w", node, err)
		}
		now := found[0]
		switch {
		case node == set.Local, set.transport() != "knet":
			return now.joined, now.joined, nil
		case asked && now.packets != before.packets:
			return now.joined, true, nil
		case time.Since(began) > t.Probe, countPast && c.silences.sample(node, now.packets, time.Now(), 2*t.Ping) > t.Probe:
			return now.joined, false, nil
		}
		if before = now; wait.Sleep(ctx, t.Ping/4) != nil {
			return false, false, fmt.Errorf("cannot read the state of node %d from corosync: %w", node, context.Cause(ctx))
		}
	}
}

// queryTimeout is the timeout for a query to corosync.
const queryTimeout = 30 * time.Second

// answer runs one corosync query at a time, with a timeout of queryTimeout, because the libraries would wait
// forever. A query that times out keeps running in the background. Later queries wait for that query to
// finish, each until its own timeout.
func answer[T any](ctx context.Context, c *Corosync, ask func() (T, error)) (value T, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	select {
	case c.queryLock <- struct{}{}:
	case <-c.ended:
		return value, c.closed()
	case <-ctx.Done():
		return value, fmt.Errorf("corosync is not responding: %w", context.Cause(ctx))
	}
	type result struct {
		value T
		err   error
	}
	got := make(chan result, 1)
	go func() {
		defer func() { <-c.queryLock }()
		var r result
		r.err = retry(ctx, func() (err error) { r.value, err = ask(); return err }, retryable)
		got <- r
	}()
	select {
	case r := <-got:
		return r.value, r.err
	case <-c.ended:
		return value, c.closed()
	case <-ctx.Done():
		return value, fmt.Errorf("corosync is not responding: %w", context.Cause(ctx))
	}
}
