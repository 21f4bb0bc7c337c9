package wire

import "context"

// ManagerPath is the path of the request behind `service rgmanager`.
const ManagerPath = "/v1/rgmanager"

// ManagerRequest stops or starts this node's rgmanager.
type ManagerRequest struct {
	Stop bool `json:"stop"`
}

// ManagerSwitch is a [Backend] that stops and starts rgmanager.
type ManagerSwitch interface {
	// SwitchManager returns from a stop when the node is empty. The result is cluster.InvalidOperation while a member has
	// release 0.12.
	SwitchManager(ctx context.Context, r ManagerRequest) (Answer, error)
}

// SwitchManager calls [ManagerSwitch.SwitchManager].
func (c *Client) SwitchManager(ctx context.Context, r ManagerRequest) (Answer, error) {
	return ask[Answer](ctx, c, "POST", ManagerPath, r)
}
