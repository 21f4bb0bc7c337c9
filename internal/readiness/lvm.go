package readiness

import (
	"context"

	"fangnetz/internal/cluster"
	"fangnetz/internal/lvm"
)

// sharedVolume checks a path that names a volume of a shared group, and reports whether it
// does. Such a device exists only on the node that runs the VM; cmand activates it at the start.
func (c *vmCheck) sharedVolume(ctx context.Context, path string) bool {
	if !lvm.IsDevice(path) || !lvm.Enabled(c.Root) {
		return false
	}
	all, err := cached(c, "logical volumes", "", func() (lvm.Volumes, error) { return lvm.Local.List(ctx) })
	if !c.require(err, "disk "+path, "lvs") {
		return true
	}
	v, ok := all.Find(path)
	if err := v.CheckShareable(); ok && err != nil {
		c.add(cluster.MigrationBlocker, "lvs "+v.Group, "%v", err)
	}
	return ok
}
