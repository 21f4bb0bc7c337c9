package readiness

import (
	"context"

	"fangnetz/internal/cluster"
	"fangnetz/internal/domxml"
)

// identity looks for another domain with the VM's name, which makes libvirt refuse the
// definition. That happens when a VM was created separately on each node.
func (c *vmCheck) identity(ctx context.Context) {
	if c.domain.UUID == "" {
		return
	}
	local, err := c.libvirt.DomainUUID(ctx, c.svc.Name)
	if c.require(err, "the VM's name", "") && local != "" && !domxml.SameUUID(local, c.domain.UUID) {
		c.add(cluster.Blocker, "virsh domrename "+quote(c.svc.Name)+" NEWNAME", "a different VM (UUID %s) has the same name", local)
	}
}
