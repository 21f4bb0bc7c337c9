package wire

import (
	"context"
)

// Permission is a caller's permission level. Each level includes the lower ones. Every request in the
// server's route table requires exactly one level.
type Permission int

const (
	Inspect Permission = iota // any local user may read status, membership and history, which hold no secrets
	Operate                   // members of the group "cluster" may operate services
	// Configure allows root and the admin_group to read and change cluster.conf, including its passwords, to
	// change votes and membership, and to fence nodes.
	Configure
)

// PermissionAnswer holds the caller's permission level: "look", "operate" or "configure".
type PermissionAnswer struct {
	Permission string `json:"right"`
	Console    bool   `json:"console,omitempty"` // the caller may open consoles
}

func (r Permission) String() string { return [...]string{"look", "operate", "configure"}[r] }

// Permission returns the permission level of this client's user.
func (c *Client) Permission(ctx context.Context) (Permission, error) {
	answer, err := askWithin[PermissionAnswer](ctx, c, queryTime, "GET", PermissionPath, nil)
	for permission := range Configure + 1 {
		if permission.String() == answer.Permission {
			return permission, err
		}
	}
	return Inspect, err
}
