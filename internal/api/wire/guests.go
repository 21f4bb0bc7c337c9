package wire

import (
	"context"
	"net/url"

	"fangnetz/internal/model/cluster"
)

// The request paths of a [GuestBackend].
const (
	UsagePath      = "/v1/usage"
	ScreenshotPath = "/v1/screenshot"
	PreviewPath    = "/v1/services/preview"
)

// MaxPreview is the largest number of actions in one preview.
const MaxPreview = 100

// GuestBackend is a [Backend] that provides resource usage, screenshots and dry runs for VMs. Its
// methods change nothing.
type GuestBackend interface {
	Usage(ctx context.Context) ([]cluster.Usage, error)
	Screenshot(ctx context.Context, service string) ([]byte, error)
	Preview(ctx context.Context, actions []Action) ([]Answer, error)
}

// Usage returns the CPU and memory use of each member and of its VMs. It times out after 10 seconds.
func (c *Client) Usage(ctx context.Context) ([]cluster.Usage, error) {
	return askWithin[[]cluster.Usage](ctx, c, queryTime, "GET", UsagePath, nil)
}

// Screenshot returns a PNG or JPEG image of a VM's first display. It times out after 10 seconds.
func (c *Client) Screenshot(ctx context.Context, service string) ([]byte, error) {
	return askWithin[[]byte](ctx, c, queryTime, "GET", ScreenshotPath+"?service="+url.QueryEscape(service), nil)
}

// Preview performs a dry run of a sequence of service actions. It returns one answer per action.
func (c *Client) Preview(ctx context.Context, actions []Action) ([]Answer, error) {
	return ask[[]Answer](ctx, c, "POST", PreviewPath, actions)
}
