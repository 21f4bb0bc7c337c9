package hypervisor

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// startedDomain returns a definition with the disks and drives of a VM's record. Host.startXML and libvirt report the errors.
func startedDomain(definition string, record vmrecord.Record) domxml.Domain {
	domain, err := domxml.Open(definition)
	if err != nil {
		return domxml.Domain{}
	}
	_, _ = record.Apply(domain, vmrecord.Unresolved)
	domain.Eject(record.Ejected)
	return domain.Domain
}

// imagesOf returns the disk images of a domain XML. Errors in the XML are left for libvirt to report.
func imagesOf(definition string) []domxml.Disk {
	domain, _ := domxml.Parse(definition)
	return domain.Images()
}

// imagesIn returns the images of a domain, and the backing files of the disks that it last ran on.
func imagesIn(domain domxml.Domain, recorded []vmrecord.Disk) []domxml.Disk {
	images := domain.Images()
	for _, disk := range recorded {
		// Add the recorded backing files, because a definition need not list the backing chain.
		for _, path := range disk.Backing {
			images = append(images, domxml.Disk{Source: domxml.Source{File: path}, ReadOnly: true})
		}
	}
	return images
}

// withHeaderImages adds the data files and backing files that are named only in the qcow2 headers of
// images. It does not read the added images, which may have to be activated first.
func (h *Host) withHeaderImages(ctx context.Context, images []domxml.Disk) []domxml.Disk {
	add := func(d domxml.Disk) {
		if filepath.IsAbs(d.Path()) && !slices.ContainsFunc(images, func(o domxml.Disk) bool { return o.Path() == d.Path() }) {
			images = append(images, d)
		}
	}
	for _, image := range images {
		// Read the header only of images declared as qcow2: a guest can write any header to a raw image.
		if image.Driver.Type != "qcow2" && image.Format.Type != "qcow2" {
			continue
		}
		header, _ := onStorage(ctx, h, image.Path(), func() (readiness.Qcow2, error) { return readiness.ReadQcow2(image.Path()) })
		add(domxml.Disk{Source: domxml.Source{File: header.DataFile}, ReadOnly: image.ReadOnly, Shareable: image.Shareable})
		if image.Backing == nil {
			backing := domxml.Disk{Source: domxml.Source{File: header.Backing}, ReadOnly: true}
			backing.Format.Type = header.BackingFormat
			add(backing)
		}
	}
	return images
}

// onStorage runs f with a timeout. key identifies the files that f accesses, and only one call per key
// runs at a time.
func onStorage[T any](ctx context.Context, h *Host, key string, f func() (T, error)) (v T, err error) {
	ctx, cancel := withLimit(ctx, h.limits.storage)
	defer cancel()
	leave, err := h.fileCalls.enter(ctx, key, h.limits.storage)
	if err != nil {
		return v, errStorageHangs(err)
	}
	return withDeadline(ctx, func() (T, error) { defer leave(); return f() })
}

// PrepareDisks precedes every start of a domain that runs nowhere, also by another program. It flushes this node's cache of
// the domain's devices, because other nodes may have written to them. It also deletes the overlay that a failed host
// has left of a transient disk, which libvirt would refuse to replace.
func (h *Host) PrepareDisks(ctx context.Context, domain domxml.Domain, record vmrecord.Record) error {
	_, err := onStorage(ctx, h, "devices of "+domain.Name, func() (none struct{}, err error) {
		for _, d := range imagesIn(domain, record.Disks) {
			if d.Transient {
				os.Remove(cmp.Or(d.Path(), diskuse.Resolve(d.Image())) + ".TRANSIENT-" + domain.Name) // libvirt reports one that remains
			}
			if d.Source.File == "" || cluster.InDev(d.Source.File) {
				err = cmp.Or(err, diskuse.FlushCache(d.Image(), record.Storage[d.Image()].Device))
			}
		}
		return none, err
	})
	return err
}
