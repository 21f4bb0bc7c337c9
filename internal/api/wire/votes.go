package wire

import (
	"context"
	"time"
)

// VoteBackend is the part of [Backend] that changes votes and membership. Errors from corosync reach the
// caller as C library error messages.
type VoteBackend interface {
	// SetExpected sets the expected votes to n. The value lasts until all nodes have been stopped
	// (docs/dev/rhcs/cman.md, "Quorum arithmetic").
	SetExpected(ctx context.Context, n int) error
	// SetVotes sets the votes of a node. An empty name means the local node.
	SetVotes(ctx context.Context, node string, votes int) error
	// KillNode evicts a node from the cluster membership, so that the other nodes fence it.
	KillNode(ctx context.Context, node string) error
	// LeaveCluster makes this node leave the cluster, as SIGTERM does, and does not wait until it has
	// left. Unless l.Force is set, it fails with [Busy] while services run on this node or, with l.All,
	// on any node.
	LeaveCluster(ctx context.Context, l Leaving) error
}

// Leaving holds the options for leaving the cluster.
type Leaving struct {
	Remove bool `json:"remove,omitempty"` // subtract this node's votes from the expected votes
	Force  bool `json:"force,omitempty"`  // leave even if services are running on this node
	All    bool `json:"all,omitempty"`    // all members leave at once
}

// VotesRequest is the request that `cman_tool expected` and `cman_tool votes` send.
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

// voteTime is the timeout for requests sent with Client.post, such as vote and membership changes.
const voteTime = 30 * time.Second

// SetExpected sets the expected votes to n on all nodes.
func (c *Client) SetExpected(ctx context.Context, n int) error {
	return c.post(ctx, ExpectedPath, VotesRequest{Votes: n})
}

// SetVotes sets the votes of a node. An empty name means the local node.
func (c *Client) SetVotes(ctx context.Context, node string, votes int) error {
	return c.post(ctx, VotesPath, VotesRequest{node, votes})
}

// KillNode evicts a node from the cluster membership.
func (c *Client) KillNode(ctx context.Context, node string) error {
	return c.post(ctx, KillPath, NodeRequest{node})
}

// LeaveCluster makes the node leave the cluster. It does not wait until the node has left.
func (c *Client) LeaveCluster(ctx context.Context, l Leaving) error { return c.post(ctx, LeavePath, l) }

// post sends a request that completes quickly and returns no data.
func (c *Client) post(ctx context.Context, path string, body any) error {
	_, err := askWithin[struct{}](ctx, c, voteTime, "POST", path, body)
	return err
}
