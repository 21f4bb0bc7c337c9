package wire

import (
	"context"
	"net/url"

	"fangnetz/internal/model/cluster"
)

// The request paths of an [Inspector].
const (
	ProtectionPath = "/v1/protection"
	DisksPath      = "/v1/disks"
	OutlinePath    = "/v1/config/outline"
)

// Inspector is a [Backend] that answers read-only queries for details that are not in the status.
type Inspector interface {
	Protection(ctx context.Context) (cluster.Protection, error)
	Disks(ctx context.Context, service string) ([]cluster.VMDisk, error)
	Outline(ctx context.Context) (string, error)
}

// Protection asks which services would not survive the failure of a node.
func (c *Client) Protection(ctx context.Context) (cluster.Protection, error) {
	return ask[cluster.Protection](ctx, c, "GET", ProtectionPath, nil)
}

// Disks asks for the disks of a VM.
func (c *Client) Disks(ctx context.Context, service string) ([]cluster.VMDisk, error) {
	return ask[[]cluster.VMDisk](ctx, c, "GET", DisksPath+"?service="+url.QueryEscape(service), nil)
}

// Outline asks for the active cluster.conf, reduced to names and placement rules.
func (c *Client) Outline(ctx context.Context) (string, error) {
	return ask[string](ctx, c, "GET", OutlinePath, nil)
}
