package main

import (
	"context"
	"fmt"

	"fangnetz/internal/host/dlm"
)

// services shows the fence domain and the DLM lockspaces (docs/dev/rhcs/cman.md, "cman_tool services").
func (c *command) services(ctx context.Context) int {
	st, err := c.client.Status(ctx)
	if err != nil {
		return c.noAnswer()
	}
	if domain := st.FenceDomain(); c.compat.groups {
		fmt.Fprint(c.stdout, dlm.GroupTable(domain, dlm.List(ctx, st)))
	} else {
		fmt.Fprint(c.stdout, domain.List(), "\n", dlm.List(ctx, st))
	}
	return 0
}
