package readiness

import (
	"context"
	"errors"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/sys/wait"
)

// LoginRemedy returns the command that repairs or diagnoses a failed SSH login to a node.
func LoginRemedy(node string, err error) string {
	switch {
	case errors.Is(err, ssh.ErrNoKey):
		return "ssh-keygen -t ed25519 -N ''; ssh-copy-id " + quote(node)
	case errors.Is(err, ssh.ErrKeyRejected):
		return "ssh-copy-id " + quote(node)
	}
	return "ssh -o BatchMode=yes " + quote(node) + " true"
}

// DirectPaths returns the direct paths of VMs, keyed by service name.
func DirectPaths(vms []conf.Service) map[string]conf.MemoryPath {
	paths := map[string]conf.MemoryPath{}
	for _, svc := range vms {
		if svc.VM != nil && svc.VM.Memory.Direct {
			paths[svc.FullName()] = svc.VM.Memory
		}
	}
	return paths
}

var errLoginTimeout = errors.New("the check has run out of time")

func (c *vmCheck) login(ctx context.Context) {
	nodes, svc, vm := c.req.MigrateTo[c.svc.FullName()], c.svc, *c.svc.VM
	svc.VM, vm.Memory = &vm, c.req.Memory[svc.FullName()]
	// In turn, a firewall that drops packets would leave no time for the second node.
	for i, err := range wait.Map(nodes, len(nodes), func(node string) error {
		route := [...]string{node, vm.Mapping, vm.MigrationURI, vm.Memory.Transport()}
		return cachedError(c, "login", route, func() error {
			err := c.Login(ctx, svc, node)
			if err != nil && ctx.Err() != nil {
				return errLoginTimeout
			}
			return err
		})
	}) {
		node := nodes[i]
		switch n := (cluster.Need{Kind: cluster.NeedLogin, Name: node}); {
		case err == errLoginTimeout:
			c.add(n, cluster.Unknown, "ssh "+quote(node), causeLoginTimeout, node)
		case err != nil:
			c.add(n, cluster.MigrationBlocker, LoginRemedy(node, err), causeLoginFailed, node, err)
		}
	}
}
