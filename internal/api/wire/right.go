package wire

import (
	"context"
)

// Right is a caller's permission level. Each level includes the lower ones. Every request in the
// server's route table requires exactly one level.
type Right int

const (
	Look    Right = iota // any local user may read status, membership and history, which hold no secrets
	Operate              // members of the group "cluster" may operate services
	// Configure allows root and the admin_group to read and change cluster.conf, including its passwords, to
	// change votes and membership, and to fence nodes.
	Configure
)

// RightAnswer holds the caller's permission level: "look", "operate" or "configure".
type RightAnswer struct {
	Right string `json:"right"`
}

func (r Right) String() string { return [...]string{"look", "operate", "configure"}[r] }

// Right returns the permission level of this client's user.
func (c *Client) Right(ctx context.Context) (Right, error) {
	answer, err := askWithin[RightAnswer](ctx, c, queryTime, "GET", RightPath, nil)
	for right := range Configure + 1 {
		if right.String() == answer.Right {
			return right, err
		}
	}
	return Look, err
}
