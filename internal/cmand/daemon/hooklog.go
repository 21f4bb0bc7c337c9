package daemon

import (
	"context"
	"errors"
	"fmt"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// HookLog implements wire.HookLogReader. Another node's log comes through SSH, because it can contain credentials
// that a multicast would spread to all nodes. The request to that node names no node, so it is not relayed again.
func (d *Daemon) HookLog(ctx context.Context, node string) (text string, err error) {
	c, err := d.ActiveConfig(ctx)
	if err != nil {
		return "", err
	}
	n := c.NodeByID(d.self)
	if node != "" {
		n = c.NodeByName(node)
	}
	switch {
	case n == nil:
		return "", &wire.Refusal{Code: wire.UnknownNode, Message: fmt.Sprintf("cluster.conf has no node %q", node)}
	case n.ID != d.self:
		text, err = d.o.DialPeer.client(new(conf.VM), n.Name).HookLog(ctx, "")
		err = peerError(err)
	default:
		ctx, cancel := context.WithTimeout(ctx, factsTime)
		defer cancel()
		text, err = wait.Call(ctx, func(context.Context) (string, error) { return d.o.ReadHookLog() })
	}
	if _, worded := errors.AsType[*wire.Refusal](err); err != nil && !worded {
		err = &wire.Refusal{Code: wire.Invalid, Message: fmt.Sprintf("cannot read the upgrade log of %s: %v", n.Name, err)}
	}
	return text, err
}
