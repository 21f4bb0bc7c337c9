package wire

import (
	"context"
)

// KeyBackend is the part of [Backend] that replaces the corosync authentication key.
type KeyBackend interface {
	// Genkey generates a random key and stores it on all members or on none. It activates the key at
	// once if that is safe.
	Genkey(ctx context.Context, g Genkey) (GenkeyAnswer, error)
}

// Genkey is the request for a new corosync authentication key.
type Genkey struct {
	Force bool `json:"force,omitempty"` // proceed even if nodes are offline; copy the key file to them later
	// Revoke says that a former host knows the present key. If the key cannot change now, cmand changes it later.
	Revoke bool `json:"revoke,omitempty"`
}

// GenkeyAnswer is the response to a successful Genkey request.
type GenkeyAnswer struct {
	File  string   `json:"file"`           // path of the key file on each node
	Nodes []string `json:"nodes"`          // nodes that have the key, in cluster.conf's order
	Away  []string `json:"away,omitempty"` // nodes that do not have the key
	// Active is set if corosync already uses the new key. Otherwise the key takes effect after all nodes
	// have been stopped, and Postponed gives the reason.
	Active    bool   `json:"active,omitempty"`
	Postponed string `json:"postponed,omitempty"`
}

// Genkey changes the corosync key. That takes seconds, or some minutes if a member fails.
func (c *Client) Genkey(ctx context.Context, g Genkey) (GenkeyAnswer, error) {
	return ask[GenkeyAnswer](ctx, c, "POST", KeyPath, g)
}
