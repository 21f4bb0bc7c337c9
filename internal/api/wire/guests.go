package wire

import (
	"context"
	"net/url"

	"fangnetz/internal/model/cluster"
)

// The requests of a [GuestBackend].
const (
	UsagePath      = "/v1/usage"
	ScreenshotPath = "/v1/screenshot"
	PreviewPath    = "/v1/services/preview"
)

// MaxPreview is the largest number of actions in one preview.
const MaxPreview = 100

// GuestBackend is a [Backend] that serves the daily work on VMs. It changes nothing.
type GuestBackend interface {
	Usage(ctx context.Context) ([]cluster.Usage, error)
	Screenshot(ctx context.Context, service string) ([]byte, error)
	Preview(ctx context.Context, actions []Action) ([]Answer, error)
}

// Usage asks for the load of each member. It waits 10 seconds at most.
func (c *Client) Usage(ctx context.Context) ([]cluster.Usage, error) {
	return askWithin[[]cluster.Usage](ctx, c, queryTime, "GET", UsagePath, nil)
}

// Screenshot asks for a PNG or JPEG image of a VM's first display. It waits 10 seconds at most.
func (c *Client) Screenshot(ctx context.Context, service string) ([]byte, error) {
	return askWithin[[]byte](ctx, c, queryTime, "GET", ScreenshotPath+"?service="+url.QueryEscape(service), nil)
}

// Preview is the dry run of service actions that follow each other. It returns one answer for each.
func (c *Client) Preview(ctx context.Context, actions []Action) ([]Answer, error) {
	return ask[[]Answer](ctx, c, "POST", PreviewPath, actions)
}
