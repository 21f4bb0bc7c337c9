package wire

import (
	"context"
	"net/url"
)

// HookLogPath is the request path of a [HookLogReader].
const HookLogPath = "/v1/reboot/log"

// HookLogReader is a [Backend] that reads the output of upgrade hooks.
type HookLogReader interface {
	HookLog(ctx context.Context, node string) (string, error)
}

// HookLog returns the end of a node's upgrade log. An empty name means the local node. It times out after 10 seconds.
func (c *Client) HookLog(ctx context.Context, node string) (string, error) {
	return askWithin[string](ctx, c, queryTime, "GET", HookLogPath+"?node="+url.QueryEscape(node), nil)
}
