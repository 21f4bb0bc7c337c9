package hypervisor

import (
	"context"
	"path/filepath"
	"slices"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// imagesOf returns the disk images of a domain XML, after substituting the disks that the VM last ran on
// (`recorded`). Errors in the XML are left for libvirt to report.
func imagesOf(definition string, recorded []vmrecord.Disk) []domxml.Disk {
	domain, err := domxml.Open(definition)
	if err != nil {
		return nil
	}
	_, _ = vmrecord.ApplyDisks(domain, recorded, vmrecord.Unresolved)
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
