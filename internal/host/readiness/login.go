package readiness

import (
	"context"
	"strings"

	"fangnetz/internal/model/cluster"
)

// LoginRemedy returns the command that repairs or diagnoses a failed SSH login to a node.
func LoginRemedy(node string, err error) string {
	switch text := err.Error(); {
	case strings.Contains(text, "no usable private key"):
		return "ssh-keygen -t ed25519 -N ''; ssh-copy-id " + quote(node)
	case strings.Contains(text, "authentication failed"):
		return "ssh-copy-id " + quote(node)
	}
	return "ssh -o BatchMode=yes " + quote(node) + " true"
}

func (c *vmCheck) login(ctx context.Context) {
	for _, node := range c.req.MigrateTo[c.svc.FullName()] {
		route, n := [...]string{node, c.svc.VM.Mapping, c.svc.VM.MigrationURI}, cluster.Need{Kind: cluster.NeedLogin, Name: node}
		switch err := cachedError(c, "login", route, func() error { return c.Login(ctx, c.svc, node) }); {
		case err != nil && ctx.Err() != nil:
			c.add(n, cluster.Unknown, "ssh "+quote(node), "the SSH login to %s timed out", node)
		case err != nil:
			c.add(n, cluster.MigrationBlocker, LoginRemedy(node, err), "cannot connect to %s: %v", node, err)
		}
	}
}
