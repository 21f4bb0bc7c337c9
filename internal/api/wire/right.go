package wire

import (
	"context"
)

// Right is a caller's permission level. Each level includes the lower ones. Every request in the
// server's route table requires exactly one level.
type Right int

const (
	Look      Right = iota // read status, membership and history, which hold no secrets; any local user
	Operate                // operate services; members of the group "cluster"
	Configure              // cluster.conf with its passwords, votes, membership, fencing; root and admin_group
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
