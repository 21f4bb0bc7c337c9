package wire

import (
	"context"
)

// KeyBackend is the part of [Backend] that gives the ring another key.
type KeyBackend interface {
	// Genkey makes a random key for the ring and has all members store it, or
	// none. It activates the key at once if that is safe.
	Genkey(ctx context.Context, g Genkey) (GenkeyAnswer, error)
}

// Genkey asks for a new key of the ring.
type Genkey struct {
	Force bool `json:"force,omitempty"` // also while nodes are away, which have to be given the file
}

// GenkeyAnswer is the end of a Genkey that succeeded.
type GenkeyAnswer struct {
	File  string   `json:"file"`           // that will hold the key on each of the nodes
	Nodes []string `json:"nodes"`          // that have it, in cluster.conf's order
	Away  []string `json:"away,omitempty"` // and those that have not
	// Active is set if corosync uses the key. Otherwise it does after all nodes have been
	// stopped, and Postponed says why.
	Active    bool   `json:"active,omitempty"`
	Postponed string `json:"postponed,omitempty"`
}

// Genkey changes the corosync key. That takes seconds, or some minutes if a member fails.
func (c *Client) Genkey(ctx context.Context, g Genkey) (GenkeyAnswer, error) {
	return ask[GenkeyAnswer](ctx, c, "POST", KeyPath, g)
}
