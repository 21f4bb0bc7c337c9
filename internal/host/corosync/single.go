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

// MaxMessage is the maximum size of a message, in bytes.
const MaxMessage = 64 << 20

// errClosed is the error for sending a message after Close.
var errClosed = errors.New("the cluster connection is closed")

// SingleNode replaces [Corosync] as the cluster transport of a one-node cluster. It delivers the node's
// messages back to the node itself, and is always quorate.
type SingleNode struct {
	local cluster.NodeID
	queue *queue[cluster.Delivery]
	stop  chan struct{}
	once  sync.Once
	wg    sync.WaitGroup

	mu    sync.Mutex
	votes int // this node's votes
}

// NewSingleNode returns the transport for a one-node cluster; `local` is that node's ID. The first delivery is
// a View with that node, followed by the node's own messages.
func NewSingleNode(local cluster.NodeID) *SingleNode {
	s := &SingleNode{local: local, queue: newQueue[cluster.Delivery](), stop: make(chan struct{}), votes: 1}
	alone := cluster.NodeIDs{local}
	s.queue.put(cluster.Delivery{View: &cluster.View{
		Ring: cluster.RingID{Node: local, Seq: 1}, Online: alone, Members: alone, Joined: alone, Quorate: true,
	}})
	s.wg.Go(func() { s.queue.run(s.stop) })
	return s
}

// Local returns this node's ID.
func (s *SingleNode) Local() cluster.NodeID { return s.local }

// Send delivers a copy of data to this node, in the order of the calls.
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

// Deliveries returns the stream of views and messages. Close closes it.
func (s *SingleNode) Deliveries() <-chan cluster.Delivery { return s.queue.out }

// Err always returns nil, because a SingleNode has no connection that could be lost.
func (s *SingleNode) Err() error { return nil }

// Reload applies this node's votes. It rejects a configuration with any other node, which would need
// corosync.
func (s *SingleNode) Reload(_ context.Context, set RingConfig) error {
	if len(set.Nodes) != 1 || set.Nodes[0].ID != s.local {
		return fmt.Errorf("this single-node cluster runs without corosync: restart cmand to form a cluster of %d nodes", len(set.Nodes))
	}
	return s.SetVotes(context.Background(), s.local, set.Nodes[0].Votes)
}

// NeedsRestart returns a message if Reload would reject the configuration.
func (s *SingleNode) NeedsRestart(_ context.Context, set RingConfig) []string {
	switch {
	case len(set.Nodes) != 1:
		return []string{"adding a node to a single-node cluster, which runs without corosync, " + cluster.NeedsFullStop}
	case set.Nodes[0].ID != s.local:
		return []string{"changing the nodeid of this node " + cluster.NeedsFullStop}
	}
	return nil
}

// Votes returns a tally of this node's votes, which is always quorate.
func (s *SingleNode) Votes(context.Context) (cluster.Tally, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cluster.Tally{Expected: s.votes, Total: s.votes, Quorum: s.votes/2 + 1, Quorate: true,
		Nodes: map[cluster.NodeID]int{s.local: s.votes}}, nil
}

// SetExpected returns syscall.EINVAL unless n equals this node's votes: a single node always expects its
// own votes.
func (s *SingleNode) SetExpected(_ context.Context, n int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n != s.votes {
		return fmt.Errorf("cannot set expected votes to %d: the only node has %d: %w", n, s.votes, syscall.EINVAL)
	}
	return nil
}

// SetVotes changes this node's votes. It returns syscall.ENOENT for any other node.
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

// Kill always fails, because there is no corosync to kill.
func (s *SingleNode) Kill(_ context.Context, node cluster.NodeID) error {
	return fmt.Errorf("cannot kill node %d: this single-node cluster runs without corosync: %w", node, syscall.EINVAL)
}

// Close stops the transport. Deliveries that have not been received yet are lost.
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
