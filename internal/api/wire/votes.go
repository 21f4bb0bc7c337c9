package wire

import (
	"context"
	"time"
)

// VoteBackend is the part of [Backend] that changes votes and membership. What
// the ring refuses reaches the caller in the C library's words.
type VoteBackend interface {
	// SetExpected makes n the votes that are expected, until all nodes have been
	// down (cman, "Quorum arithmetic").
	SetExpected(ctx context.Context, n int) error
	// SetVotes gives a node so many votes; node is empty for the local one.
	SetVotes(ctx context.Context, node string, votes int) error
	// KillNode puts a node out of the ring, so that the others fence it.
	KillNode(ctx context.Context, node string) error
	// LeaveCluster has this node leave, as SIGTERM does; it does not wait for the
	// end of that. [Busy] refuses what is not forced while services run here.
	LeaveCluster(ctx context.Context, l Leaving) error
}

// Leaving is how a node is to leave.
type Leaving struct {
	Remove bool `json:"remove,omitempty"` // the others expect this node's votes no more
	Force  bool `json:"force,omitempty"`  // also while services run here
	All    bool `json:"all,omitempty"`    // all members leave at once
}

// VotesRequest is what cman_tool expected and cman_tool votes send.
type VotesRequest struct {
	Node  string `json:"node,omitempty"`
	Votes int    `json:"votes"`
}

// ServiceRequest names one service.
type ServiceRequest struct {
	Service string `json:"service"`
}

// NodeRequest names one node.
type NodeRequest struct {
	Node string `json:"node"`
}

// voteTime bounds a question to the ring.
const voteTime = 30 * time.Second

// SetExpected makes n the votes that all nodes expect.
func (c *Client) SetExpected(ctx context.Context, n int) error {
	return c.post(ctx, ExpectedPath, VotesRequest{Votes: n})
}

// SetVotes gives a node so many votes; empty: the local one.
func (c *Client) SetVotes(ctx context.Context, node string, votes int) error {
	return c.post(ctx, VotesPath, VotesRequest{node, votes})
}

// KillNode puts a node out of the ring.
func (c *Client) KillNode(ctx context.Context, node string) error {
	return c.post(ctx, KillPath, NodeRequest{node})
}

// LeaveCluster has the node leave; it does not wait for the end of that.
func (c *Client) LeaveCluster(ctx context.Context, l Leaving) error { return c.post(ctx, LeavePath, l) }

// post asks for something that is done soon, and has no answer.
func (c *Client) post(ctx context.Context, path string, body any) error {
	_, err := askWithin[struct{}](ctx, c, voteTime, "POST", path, body)
	return err
}
