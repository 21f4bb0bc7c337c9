package corosync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"

	"fangnetz/internal/model/cluster"
)

// MaxMessage bounds a message, bytes.
const MaxMessage = 64 << 20

// errClosed is the error of a send on a closed channel.
var errClosed = errors.New("the cluster connection is closed")

// SingleNode is the channel of a cluster with one node: always quorate, alone, and
// without corosync.
type SingleNode struct {
	local cluster.NodeID
	queue *queue[cluster.Delivery]
	stop  chan struct{}
	once  sync.Once
	wg    sync.WaitGroup

	mu    sync.Mutex
	votes int // this node's
}

// NewSingleNode returns the channel of the one node local. Its first delivery is a
// View of the node alone, its own messages follow.
func NewSingleNode(local cluster.NodeID) *SingleNode {
	s := &SingleNode{local: local, queue: newQueue[cluster.Delivery](), stop: make(chan struct{}), votes: 1}
	alone := cluster.NodeIDs{local}
	s.queue.put(cluster.Delivery{View: &cluster.View{
		Ring: cluster.RingID{Node: local, Seq: 1}, Online: alone, Members: alone, Joined: alone, Quorate: true,
	}})
	s.wg.Go(func() { s.queue.run(s.stop) })
	return s
}

// Local is this node.
func (s *SingleNode) Local() cluster.NodeID { return s.local }

// Send delivers a copy of data, after all that was sent before.
func (s *SingleNode) Send(ctx context.Context, data []byte) error {
	if err := tooBig(data); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	select {
	case <-s.stop:
		return errClosed
	default:
	}
	s.queue.put(cluster.Delivery{Message: &cluster.Message{From: s.local, Data: bytes.Clone(data)}})
	return nil
}

// Deliveries is closed by Close.
func (s *SingleNode) Deliveries() <-chan cluster.Delivery { return s.queue.out }

// Err is nil: nothing but Close ends this channel.
func (s *SingleNode) Err() error { return nil }

// Reload refuses settings of more than this node: a second one needs corosync.
func (s *SingleNode) Reload(_ context.Context, set RingConfig) error {
	if len(set.Nodes) != 1 || set.Nodes[0].ID != s.local {
		return fmt.Errorf("this single-node cluster runs without corosync: restart cmand to form a cluster of %d nodes", len(set.Nodes))
	}
	return s.SetVotes(context.Background(), s.local, set.Nodes[0].Votes)
}

// NeedsRestart refuses what Reload does.
func (s *SingleNode) NeedsRestart(_ context.Context, set RingConfig) []string {
	switch {
	case len(set.Nodes) != 1:
		return []string{"adding a node to a single-node cluster, which runs without corosync, " + cluster.NeedsFullStop}
	case set.Nodes[0].ID != s.local:
		return []string{"changing the nodeid of this node " + cluster.NeedsFullStop}
	}
	return nil
}

// Votes are this node's: whatever they are, they are enough.
func (s *SingleNode) Votes(context.Context) (cluster.Tally, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cluster.Tally{Expected: s.votes, Total: s.votes, Quorum: s.votes/2 + 1, Quorate: true,
		Nodes: map[cluster.NodeID]int{s.local: s.votes}}, nil
}

// SetExpected takes what is so already, and refuses all else with a
// syscall.EINVAL: a node alone expects its own votes.
func (s *SingleNode) SetExpected(_ context.Context, n int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n != s.votes {
		return fmt.Errorf("cannot set expected votes to %d: the only node has %d: %w", n, s.votes, syscall.EINVAL)
	}
	return nil
}

// SetVotes changes this node's votes. Another node is a syscall.ENOENT.
func (s *SingleNode) SetVotes(_ context.Context, node cluster.NodeID, votes int) error {
	switch {
	case node != s.local:
		return fmt.Errorf("cannot set the votes of node %d to %d: %w", node, votes, syscall.ENOENT)
	case votes < 0:
		return fmt.Errorf("cannot set the votes of node %d to %d: %w", node, votes, syscall.EINVAL)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.votes = votes
	return nil
}

// Kill refuses: there is no other node, and no corosync that could end.
func (s *SingleNode) Kill(_ context.Context, node cluster.NodeID) error {
	return fmt.Errorf("cannot kill node %d: this single-node cluster runs without corosync: %w", node, syscall.EINVAL)
}

// Close ends the channel; what was not received yet is lost.
func (s *SingleNode) Close(context.Context) error {
	s.once.Do(func() { close(s.stop) })
	s.wg.Wait()
	return nil
}

func tooBig(data []byte) error {
	if len(data) > MaxMessage {
		return fmt.Errorf("cannot send a message of %d bytes: the limit is %d", len(data), MaxMessage)
	}
	return nil
}
