package wire

import (
	"context"
	"net/url"

	"fangnetz/internal/model/cluster"
)

// The request paths of an [Inspector].
const (
	ProtectionPath = "/v1/protection"
	WhatIfPath     = "/v1/whatif"
	DisksPath      = "/v1/disks"
	OutlinePath    = "/v1/config/outline"
)

// Inspector is a [Backend] that answers read-only queries for details that are not in the status.
type Inspector interface {
	Protection(ctx context.Context) (cluster.Protection, error)
	Disks(ctx context.Context, service string) ([]cluster.VMDisk, error)
	Outline(ctx context.Context) (string, error)
	WhatIf(ctx context.Context, up []string) (cluster.Forecast, error)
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

// WhatIf asks where the services would run if only the named nodes were online.
func (c *Client) WhatIf(ctx context.Context, up []string) (cluster.Forecast, error) {
	return ask[cluster.Forecast](ctx, c, "GET", WhatIfPath+"?"+url.Values{"up": up}.Encode(), nil)
}
