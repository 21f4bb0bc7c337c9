package wire

import (
	"context"
)

// Right says what a caller may do. Each one includes those before it; each
// request of the table asks for exactly one.
type Right int

const (
	Look      Right = iota // at status, ring and history, which hold no secret: anyone on the host
	Operate                // services: group cluster
	Configure              // cluster.conf and its passwords, votes and membership, fencing: root, and the group that cluster.conf names
)

// RightAnswer is what the caller may do: look, operate or configure.
type RightAnswer struct {
	Right string `json:"right"`
}

func (r Right) String() string { return [...]string{"look", "operate", "configure"}[r] }

// Right asks what this client's user may do.
func (c *Client) Right(ctx context.Context) (Right, error) {
	answer, err := askWithin[RightAnswer](ctx, c, queryTime, "GET", RightPath, nil)
	for right := range Configure + 1 {
		if right.String() == answer.Right {
			return right, err
		}
	}
	return Look, err
}
