package hypervisor

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/domxml"
	"fangnetz/internal/storage"
)

// findVolume returns the path of a volume. libvirtd lists a pool when the pool starts, so it
// misses volumes that another node has created since.
func (h *Host) findVolume(ctx context.Context, c *conn, pool, volume string, start bool) (string, error) {
	return queryWithin(ctx, c, 3*c.limits.ask, "/pool/"+pool, func(_ context.Context, l *link) (string, error) {
		if start {
			if err := h.startPool(l, pool); err != nil {
				return "", err
			}
		}
		path, _ := volumePath(l, pool, volume, true) // libvirt reports a missing volume, unless a hook supplies it
		return path, nil
	})
}

// startPoolsOf starts the autostart pools that should contain missing paths, such as an NFS
// export that libvirtd could not mount at boot.
func (h *Host) startPoolsOf(ctx context.Context, c *conn, missing []string) error {
	if len(missing) == 0 {
		return nil
	}
	names, err := query(ctx, c, "/pools", func(_ context.Context, l *link) (names []string, err error) {
		pools, err := l.ListAllStoragePools(libvirt.CONNECT_LIST_STORAGE_POOLS_INACTIVE | libvirt.CONNECT_LIST_STORAGE_POOLS_AUTOSTART)
		for i := range pools {
			p := readPool(&pools[i])
			inPool := func(path string) bool { return strings.HasPrefix(path, filepath.Clean(p.Path)+"/") }
			if slices.ContainsFunc(missing, inPool) {
				names = append(names, p.Name)
			}
			pools[i].Free()
		}
		return names, ignore(err, libvirt.ERR_NO_SUPPORT)
	})
	for _, name := range names {
		_, failure := queryWithin(ctx, c, 3*c.limits.ask, "/pool/"+name, func(_ context.Context, l *link) (struct{}, error) { return struct{}{}, h.startPool(l, name) })
		err = cmp.Or(err, failure)
	}
	return err
}

type poolXML struct {
	Type string `xml:"type,attr"`
	Name string `xml:"name"`
	Path string `xml:"target>path"`
}

// readPool returns the zero value after an error.
func readPool(p *libvirt.StoragePool) (def poolXML) {
	if text, err := p.GetXMLDesc(0); err != nil || xml.Unmarshal([]byte(text), &def) != nil {
		return poolXML{}
	}
	return def
}

// startPool starts a pool that libvirtd should have started at boot. It leaves logical pools alone
// on a node with shared groups: starting one would take the locks of all volumes in its group.
func (h *Host) startPool(l *link, name string) error {
	p, err := l.LookupStoragePoolByName(name)
	if err != nil {
		return nil // the start of the VM reports that
	}
	defer p.Free()
	if !missedAutostart(p) {
		return nil
	}
	if kind := readPool(p).Type; kind == "" || kind == "logical" && storage.HasVolumes(h.volumes.root) {
		return nil
	}
	if err := p.Create(0); err != nil {
		return fmt.Errorf("cannot start storage pool %q: %w", name, unwrapLibvirt(err))
	}
	return nil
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
				return none, nil // the start of the VM reports that
			}
			defer n.Free()
			if !missedAutostart(n) {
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

// missedAutostart reports whether a pool or network is inactive although it has autostart set.
func missedAutostart(object interface {
	IsActive() (bool, error)
	GetAutostart() (bool, error)
}) bool {
	if active, err := object.IsActive(); active || err != nil {
		return false
	}
	autostart, _ := object.GetAutostart()
	return autostart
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
