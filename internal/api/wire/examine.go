package wire

import (
	"context"

	"fangnetz/internal/model/cluster"
)

// ExamineBackend is the part of [Backend] that looks for what is wrong with nodes.
type ExamineBackend interface {
	// Examine has every member look at itself, this node included.
	Examine(ctx context.Context) (ExamineAnswer, error)
}

// ExamineAnswer is what the members found out about themselves.
type ExamineAnswer struct {
	Nodes []cluster.Examination `json:"nodes"` // in cluster.conf's order
	// Silent lists the nodes that did not answer, and why.
	Silent []NodeProblem `json:"silent,omitempty"`
}

// Examine has all members look at themselves, and waits for their answers.
func (c *Client) Examine(ctx context.Context) (ExamineAnswer, error) {
	return ask[ExamineAnswer](ctx, c, "POST", ExaminePath, nil)
}
