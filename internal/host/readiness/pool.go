package readiness

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// directoryPools are the types of pools whose volumes are the files in one directory.
var directoryPools = []string{"dir", "fs", "netfs", "vstorage"}

// volume returns the path of a disk's storage pool volume, or "" if it cannot be resolved. It asks libvirtd to
// refresh a pool only if a probe has just shown that the pool's storage responds.
func (c *vmCheck) volume(ctx context.Context, d domxml.Disk, r role) string {
	pool, name := d.Source.Pool, d.Source.Volume
	if r.missing == "" {
		optional := *c
		optional.targetsOnly = true
		c, r.missing = &optional, cluster.Blocker
	}
	o, _ := cached(c, "storage pool", pool, func() (Object, error) { return c.libvirt.Pool(ctx, pool) })
	def := domxml.ParsePool(o.XML)
	if storage.Bypasses(c.Root, def) {
		// cmand replaces such a volume with its device path when it starts a VM. A running VM that still
		// refers to the pool was therefore started outside the cluster.
		if c.req.Live != "" {
			c.add(need("volume", pool+"/"+name), cluster.MigrationBlocker, "clusvcadm -R "+quote(c.svc.FullName()),
				causeNeedsPool, pool)
		}
		return def.Device(name)
	}
	if _, ok := c.active(ctx, "storage pool", "pool", pool, c.libvirt.Pool); !ok {
		return ""
	}
	refreshable := slices.Contains(directoryPools, def.Type)
	if refreshable && !c.directoryResponds(ctx, def.Path, d) {
		return ""
	}
	path, err := c.libvirt.VolumePath(ctx, pool, name, false)
	if errors.Is(err, Missing) && !refreshable {
		err = errors.New("libvirt does not list it; a start refreshes the pool")
	} else if errors.Is(err, Missing) {
		err = cachedError(c, "refresh", pool, func() error {
			_, err := c.libvirt.VolumePath(ctx, pool, name, true)
			return err
		})
		// Look the volume up again. All VMs that are checked together share one refresh of the pool, so the
		// cached error may belong to the lookup of another volume.
		if err == nil || errors.Is(err, Missing) {
			path, err = c.libvirt.VolumePath(ctx, pool, name, false)
		}
	}
	if r.temporary && errors.Is(err, Missing) && c.lacksTemporary(d.Image(), storage.Location{Err: unix.ENOENT}) {
		return ""
	}
	if r.drive != "" && errors.Is(err, Missing) {
		c.missingMedium(d.Image(), def.Path+"/"+name, r)
		return ""
	}
	c.requireAs(r.missing, err, need("volume", pool+"/"+name), "virsh vol-list "+quote(pool))
	return path
}

// RelocationBlocker is the severity of a problem that would prevent a running VM from starting on another
// node after it has stopped. Such problems are not replicated to other nodes.
const RelocationBlocker cluster.Severity = "relocation"

// releasable records a problem if this node would keep LVM locks on the running VM's disks after stopping it,
// so that no other node could start the VM.
func (c *vmCheck) releasable(ctx context.Context, live domxml.Domain) {
	var err error
	if c.onStorage(ctx, func() { err = c.survey.CheckReleasable(ctx, live.Images()) }); err != nil {
		c.add(need("locks of", c.svc.Name), RelocationBlocker, "lvs", causeKeepsLocks, err)
	}
}

// directoryResponds reports whether the storage of a pool's directory responds. It probes the disk's own
// file if that exists.
func (c *vmCheck) directoryResponds(ctx context.Context, dir string, d domxml.Disk) bool {
	var l storage.Location
	c.onStorage(ctx, func() {
		for _, path := range []string{dir + "/" + d.Source.Volume, dir} {
			if l = c.survey.Locate(ctx, likeDisk(domxml.Disk{Source: domxml.Source{File: path}}, d)); len(l.Targets) > 0 {
				return
			}
		}
	})
	return !c.isOutage(l.Err)
}

// active checks that a storage pool or network is active. prefix is the prefix of its virsh commands:
// "pool" or "net".
func (c *vmCheck) active(ctx context.Context, kind, prefix, name string, lookup func(context.Context, string) (Object, error)) (Object, bool) {
	o, err := cached(c, kind, name, func() (Object, error) { return lookup(ctx, name) })
	autostart := fmt.Sprintf("virsh %s-autostart %s", prefix, quote(name))
	start := fmt.Sprintf("virsh %s-start %s; %s", prefix, quote(name), autostart)
	define := "virsh " + prefix + "-define FILE; " + start
	if prefix == "pool" && storage.HasVolumes(c.Root) {
		define = "virsh pool-define FILE # then start and autostart it, unless its type is logical"
	}
	switch n := need(kind, name); {
	case !c.require(err, n, define):
	case !o.Active && o.Autostart:
		// cmand starts an inactive autostart pool on demand; see hypervisor.Host.startPools.
		c.add(n, cluster.Caution, start, causeActivatable, describe(n))
	case !o.Active:
		c.add(n, cluster.Blocker, start, causeInactive, describe(n))
	case !o.Autostart:
		c.add(n, cluster.Caution, autostart, causeNoAutostart, describe(n))
	}
	return o, err == nil && o.Active
}
