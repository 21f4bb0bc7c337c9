package wire

import (
	"context"

	"fangnetz/internal/model/cluster"
)

// ExamineBackend is the part of [Backend] that diagnoses problems on nodes.
type ExamineBackend interface {
	// Examine runs the checks of `cmand doctor` on every member, including this node.
	Examine(ctx context.Context) (ExamineAnswer, error)
}

// ExamineAnswer holds the results of the members' diagnostic checks.
type ExamineAnswer struct {
	Nodes []cluster.Examination `json:"nodes"` // in cluster.conf's order
	// Silent lists the nodes that did not answer, and why.
	Silent []NodeProblem `json:"silent,omitempty"`
}

// Examine runs the diagnostic checks on all members and waits for the results.
func (c *Client) Examine(ctx context.Context) (ExamineAnswer, error) {
	return ask[ExamineAnswer](ctx, c, "POST", ExaminePath, nil)
}
