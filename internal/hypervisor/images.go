package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"fangnetz/internal/domxml"
	"fangnetz/internal/readiness"
	"fangnetz/internal/vmrecord"
)

// imagesOf returns the images of a domain XML, after applying the recorded disks. Errors in the
// XML are left for libvirt to report.
func imagesOf(definition string, recorded []vmrecord.Disk) []domxml.Disk {
	domain, err := domxml.Open(definition)
	if err != nil {
		return nil
	}
	_, _ = vmrecord.ApplyDisks(domain, recorded, func(image string) string { return image })
	images := domain.Images()
	for _, disk := range recorded { // a definition need not list the backing chain
		for _, path := range disk.Backing {
			images = append(images, domxml.Disk{Source: domxml.Source{File: path}, ReadOnly: true})
		}
	}
	return images
}

// withHeaderImages adds the data files and backing files that only the qcow2 headers of images
// name. It does not read the added images, which may have to be activated first.
func (h *Host) withHeaderImages(ctx context.Context, images []domxml.Disk) []domxml.Disk {
	add := func(d domxml.Disk) {
		if filepath.IsAbs(d.Path()) && !slices.ContainsFunc(images, func(o domxml.Disk) bool { return o.Path() == d.Path() }) {
			images = append(images, d)
		}
	}
	for _, image := range images {
		if image.Driver.Type != "qcow2" && image.Format.Type != "qcow2" { // a guest can write any header to a raw image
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

// onStorage runs f, which accesses the files that key stands for, with a timeout.
func onStorage[T any](ctx context.Context, h *Host, key string, f func() (T, error)) (v T, err error) {
	ctx, cancel := withLimit(ctx, h.limits.storage)
	defer cancel()
	leave, err := h.fileCalls.enter(ctx, key, h.limits.storage)
	if err != nil {
		return v, errStorageHangs(err)
	}
	return withDeadline(ctx, func() (T, error) { defer leave(); return f() })
}

// probePaths returns the paths that do not exist. It fails only if storage does not answer.
//
// libvirtd must not start or stop a VM on such storage. It would wait for the storage while it
// holds the lock of its security driver, which every other start, stop and migration needs.
func (h *Host) probePaths(ctx context.Context, paths []string) (missing []string, err error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		if !filepath.IsAbs(path) {
			continue
		}
		wg.Go(func() {
			absent, hung := onStorage(ctx, h, path, func() (bool, error) {
				_, err := os.Stat(path)
				unix.Statfs(path, new(unix.Statfs_t)) // NFS does not answer this from its cache
				return errors.Is(err, fs.ErrNotExist), nil
			})
			mu.Lock()
			defer mu.Unlock()
			if hung != nil && err == nil {
				err = fmt.Errorf("%s: %w", path, hung)
			} else if absent {
				missing = append(missing, path)
			}
		})
	}
	wg.Wait()
	return missing, err
}

// pathsOf returns the local paths of images. It looks volumes up, and starts their pools if start is set.
func (h *Host) pathsOf(ctx context.Context, c *conn, images []domxml.Disk, start bool) (paths []string, err error) {
	for _, image := range images {
		path := image.Path()
		if s := image.Source; s.Pool != "" {
			var failure error
			if path, failure = h.findVolume(ctx, c, s.Pool, s.Volume, start); err == nil || isUnanswered(failure) {
				err = failure
			}
		}
		paths = append(paths, path)
	}
	return paths, err
}
