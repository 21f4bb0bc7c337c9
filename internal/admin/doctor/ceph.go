package doctor

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// ceph checks that, after a failover, VMs with Ceph RBD disks can take over the image locks of the dead node.
func ceph(ctx context.Context, h *host, out *notes) error {
	onRBD := func(d domxml.Disk) bool { return d.Source.Protocol == "rbd" && d.Writable() }
	var disks []domxml.Disk
	for _, m := range h.vms() {
		disks = append(disks, slices.DeleteFunc(slices.Clone(m.domain.Disks), func(d domxml.Disk) bool { return !onRBD(d) })...)
	}
	if _, err := os.Stat(h.survey.Root + storage.CephProgram); err != nil && len(disks) > 0 {
		out.add("ceph", cluster.FoundWarning, "apt install ceph-common || dnf install ceph-common",
			"rados is not installed, so the Ceph credentials of VMs and the path to the OSDs are not checked")
		return nil
	}
	clients := map[string]storage.CephClient{} // by monitors and user
	for _, d := range disks {
		l := h.survey.Locate(ctx, d)
		for _, t := range l.Targets {
			// A disk that cannot be located is skipped, because vmReadiness reports that error.
			if c, ok := storage.CephClientOf(t); ok && l.Err == nil {
				clients[c.Monitors+c.Config+" "+c.User] = c
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(clients)) {
		c := clients[key]
		switch allowed, err := c.MayBlocklist(ctx, h.survey.Root); {
		case err != nil:
			out.add("ceph", cluster.FoundWarning, "ceph auth get client."+c.User+" | grep caps",
				fmt.Sprintf("cannot check the capabilities of Ceph's client.%s: %v", c.User, err))
		case !allowed:
			out.add("ceph", cluster.FoundError, fmt.Sprintf("ceph auth caps client.%s mon 'profile rbd' osd 'profile rbd pool=%s' # list all its pools", c.User, c.Pool),
				fmt.Sprintf("Ceph's client.%s may not blocklist a dead node, so after a failover its VMs cannot break the image's lock and every write fails", c.User))
		}
	}
	return nil
}
