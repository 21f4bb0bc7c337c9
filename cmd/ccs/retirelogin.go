package main

import (
	"context"
	"strings"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
)

// revokeLogin removes from the remaining nodes the SSH key that set-up has installed for a retired one. A key stays if
// one of them uses it too, as cloned hosts do.
func (c *command) revokeLogin(ctx context.Context, config *conf.Config, retired string) {
	on := func(node, script, stdin string) (string, error) {
		h, err := c.shellOn(ctx, node)
		if err != nil {
			return "", err
		}
		return h.script(ctx, script, stdin)
	}
	hostname, _ := on(retired, "uname -n", "") // a dead node is known only by its node name
	remaining, inUse := without(namesOf(config), retired), ""
	for _, node := range remaining {
		keys, _ := on(node, "cat ~/.ssh/*.pub", "") // the next loop reports a node that is down
		inUse += keys
	}
	for _, node := range remaining {
		removed, err := on(node, ssh.RevokeScript(append(strings.Fields(hostname), retired)), inUse)
		if err != nil {
			c.warn("%s may still log in to %s: %v; repeat this command when that node is up", retired, node, err)
		}
		c.printIf(removed != "", "Removed the SSH key of "+retired+" on "+node+".")
	}
}
