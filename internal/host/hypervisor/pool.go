package hypervisor

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/domxml"
)

// findVolumes makes the pool volumes among images known to libvirtd. libvirtd scans a pool when the pool
// starts, so it misses volumes that another node has created since. Errors are ignored, because the VM start
// or migration that follows reports a missing volume.
func findVolumes(ctx context.Context, c *conn, images []domxml.Disk) {
	for _, image := range images {
		if s := image.Source; s.Pool != "" {
			onPool(ctx, c, s.Pool, func(l *link) error { _, err := volumePath(l, s.Pool, s.Volume, true); return err })
		}
	}
}

// onPool runs f, allowing only one call at a time per pool, because the pool's storage may hang.
func onPool(ctx context.Context, c *conn, name string, f func(*link) error) error {
	_, err := queryWithin(ctx, c, 3*c.limits.ask, "/pool/"+name, func(_ context.Context, l *link) (struct{}, error) { return struct{}{}, f(l) })
	return err
}

// startPools starts the inactive autostart pools that images use. libvirtd may have failed to start such a
// pool at boot, for example one on an NFS export.
func (h *Host) startPools(ctx context.Context, c *conn, images []domxml.Disk) (err error) {
	if len(images) == 0 {
		return nil
	}
	// The error is ignored: if a pool stays inactive, starting the VM fails and reports that.
	inactive, _ := query(ctx, c, "/pools", inactivePools)
	for _, p := range inactive {
		uses := func(d domxml.Disk) bool {
			return d.Source.Pool == p.Name || strings.HasPrefix(d.Path(), filepath.Clean(p.Path)+"/")
		}
		if storage.Bypasses(h.volumes.root, p) || !slices.ContainsFunc(images, uses) {
			continue
		}
		failure := onPool(ctx, c, p.Name, func(l *link) error {
			pool, err := l.LookupStoragePoolByName(p.Name)
			if err != nil {
				return err
			}
			defer pool.Free()
			// ERR_OPERATION_INVALID means that the pool was started concurrently.
			return ignore(pool.Create(0), libvirt.ERR_OPERATION_INVALID)
		})
		if failure != nil {
			err = fmt.Errorf("cannot start storage pool %q: %w", p.Name, failure)
		}
	}
	return err
}

// poolDevice returns the device path of a volume whose libvirt pool this node bypasses (see
// storage.Bypasses). For any other source it returns "".
func (h *Host) poolDevice(l *link, s domxml.Source) string {
	if s.Pool == "" || !storage.HasVolumes(h.volumes.root) {
		return ""
	}
	pool, err := l.LookupStoragePoolByName(s.Pool)
	if err != nil {
		return "" // starting the VM reports the missing pool
	}
	defer pool.Free()
	text, _ := pool.GetXMLDesc(0)
	if p := domxml.ParsePool(text); storage.Bypasses(h.volumes.root, p) {
		return p.Device(s.Volume)
	}
	return ""
}

// bypassPools modifies images, replacing each volume of a bypassed pool with its device path. It returns
// those paths, keyed by the original image names.
func (h *Host) bypassPools(ctx context.Context, c *conn, images []domxml.Disk) map[string]string {
	devices := map[string]string{}
	for i, image := range images {
		if image.Source.Pool == "" {
			continue
		}
		path, _ := query(ctx, c, "/pool/"+image.Image(), func(_ context.Context, l *link) (string, error) { return h.poolDevice(l, image.Source), nil })
		if path != "" {
			devices[image.Image()], images[i].Source = path, domxml.Source{Dev: path}
		}
	}
	return devices
}

// nameVolumes undoes bypassPools in the live definition: it replaces each device path with the pool and volume
// name from the configured definition. Comparing the two definitions then shows whether a disk no longer uses
// its configured volume.
func (h *Host) nameVolumes(l *link, live, configured *domxml.Document) {
	for _, defined := range configured.Images() {
		for i := range live.Disks {
			for d := &live.Disks[i]; d != nil; d = d.Backing {
				// Compare the names first, to avoid querying unrelated pools, which may hang.
				sameName := filepath.Base(d.Source.Dev) == defined.Source.Volume
				if sameName && d.Source.Dev == h.poolDevice(l, defined.Source) {
					d.Source = defined.Source
				}
			}
		}
	}
}

// inactivePools returns the autostart pools that are not active.
func inactivePools(_ context.Context, l *link) (all []domxml.Pool, err error) {
	pools, err := l.ListAllStoragePools(libvirt.CONNECT_LIST_STORAGE_POOLS_INACTIVE | libvirt.CONNECT_LIST_STORAGE_POOLS_AUTOSTART)
	for i := range pools {
		if text, err := pools[i].GetXMLDesc(0); err == nil {
			all = append(all, domxml.ParsePool(text))
		}
		pools[i].Free()
	}
	return all, err
}

// startNetworks starts the networks of a definition that libvirtd should have started at boot.
func startNetworks(ctx context.Context, c *conn, definition string) (err error) {
	domain, _ := domxml.Parse(definition)
	for _, nic := range domain.Interfaces {
		name := nic.Source.Network
		if name == "" {
			continue
		}
		_, failure := query(ctx, c, "/network/"+name, func(_ context.Context, l *link) (none struct{}, _ error) {
			n, err := l.LookupNetworkByName(name)
			if err != nil {
				return none, nil // starting the VM reports the missing network
			}
			defer n.Free()
			active, err := n.IsActive()
			if autostart, _ := n.GetAutostart(); active || err != nil || !autostart {
				return none, nil
			}
			return none, n.Create()
		})
		if failure != nil && err == nil {
			err = fmt.Errorf("cannot start network %q: %w", name, failure)
		}
	}
	return err
}

// volumePath returns the path of a pool volume. It refreshes the pool only if mayRefresh is set and the
// volume is unknown, because a refresh opens every volume, and libvirt stops a pool whose refresh fails.
func volumePath(l *link, pool, volume string, mayRefresh bool) (string, error) {
	p, err := l.LookupStoragePoolByName(pool)
	if err != nil {
		return "", err
	}
	defer p.Free()
	v, err := p.LookupStorageVolByName(volume)
	if mayRefresh && hasCode(err, libvirt.ERR_NO_STORAGE_VOL) {
		if err := p.Refresh(0); err != nil {
			return "", err
		}
		v, err = p.LookupStorageVolByName(volume)
	}
	if err != nil {
		return "", err
	}
	defer v.Free()
	return v.GetPath()
}
