package hypervisor

import (
	"context"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/domxml"
)

// refreshPools makes the storage volumes of a definition known to libvirtd. libvirtd
// lists a pool when the pool starts, so it misses volumes that another node has
// created since. Errors are ignored: the start or migration that follows reports them.
func refreshPools(ctx context.Context, c *conn, definition string) {
	domain, _ := domxml.Parse(definition)
	var sources []domxml.Source
	for _, disk := range append(domain.Disks, domain.OS.NVRAM.Disk) {
		for _, image := range disk.Chain() {
			if image.Source.Pool != "" {
				sources = append(sources, image.Source)
			}
		}
	}
	if len(sources) == 0 {
		return
	}
	do(ctx, c, 3*c.limits.ask, func(_ context.Context, l *link) (struct{}, error) {
		for _, s := range sources {
			volumePath(l, s.Pool, s.Volume, true)
		}
		return struct{}{}, nil
	})
}

// volumePath looks a volume up. The pool is refreshed only if the volume is unknown,
// because a refresh opens every volume, and libvirt stops a pool whose refresh fails.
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
