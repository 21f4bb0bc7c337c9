package wire

import (
	"context"
	"errors"

	"fangnetz/internal/model/cluster"
)

// RebootPath is the request path of a [Rebooter].
const RebootPath = "/v1/reboot"

// Rebooter is a [Backend] that reboots nodes in turn.
type Rebooter interface {
	// Reboot returns when enough nodes have stored the changed plan. The status shows its progress.
	Reboot(ctx context.Context, r RebootRequest) (Answer, error)
}

// RebootRequest queues nodes for a rolling reboot, or cancels it. Exactly one of Nodes, All and Cancel is set.
type RebootRequest struct {
	Nodes  []cluster.NodeID `json:"nodes,omitempty"` // in the order of their reboots
	All    bool             `json:"all,omitempty"`
	Cancel bool             `json:"cancel,omitempty"`
	DryRun bool             `json:"dry_run,omitempty"`
	cluster.RebootOptions
}

// Reboot calls [Rebooter.Reboot]. A caller without permission gets [cluster.Denied] as the result.
func (c *Client) Reboot(ctx context.Context, r RebootRequest) (Answer, error) {
	answer, err := ask[Answer](ctx, c, "POST", RebootPath, r)
	if errors.Is(err, &Refusal{Code: Denied}) {
		return Answer{Result: cluster.Denied}, nil
	}
	return answer, err
}
