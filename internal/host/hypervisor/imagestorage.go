package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/blockdev"
)

// Locate implements vmrecord.Host.
func (h *Host) Locate(ctx context.Context, svc conf.Service, image string) (vmrecord.ImageStorage, error) {
	found, err := h.locate(ctx, svc, image, 0)
	if found.Share.Source != "" && filepath.IsAbs(image) {
		verdict, _, _ := h.compareOpen(ctx, svc.Name, image) // storage that hangs proves nothing
		found.NotOpen = verdict == qemuproc.Other
	}
	return found, err
}

// locate is like Locate, but first rescans a device that has less than the given size.
func (h *Host) locate(ctx context.Context, svc conf.Service, image string, size int64) (vmrecord.ImageStorage, error) {
	c, err := h.daemonFor(svc)
	if err != nil {
		return vmrecord.ImageStorage{}, err
	}
	path := image
	if rest, isVolume := strings.CutPrefix(image, domxml.VolumePrefix); isVolume {
		pool, volume, _ := strings.Cut(rest, "/")
		path, err = query(ctx, c, "/volume/"+rest, func(_ context.Context, l *link) (string, error) {
			if device := h.poolDevice(l, domxml.Source{Pool: pool, Volume: volume}); device != "" {
				return device, nil
			}
			return volumePath(l, pool, volume, false)
		})
		if isUnanswered(err) {
			return vmrecord.ImageStorage{}, err
		} else if err != nil {
			return vmrecord.ImageStorage{}, nil // the volume does not exist on this node
		}
	}
	if !filepath.IsAbs(path) { // QEMU connects to a server
		return vmrecord.ImageStorage{Kind: vmrecord.SharedStorage}, nil
	}
	return onStorage(ctx, h, "place of "+path, func() (vmrecord.ImageStorage, error) {
		found, err := storageOf(path)
		if smaller := 0 < found.Size && found.Size < size; !smaller {
			return found, err
		}
		if err := blockdev.Rescan(ctx, path); err != nil {
			h.note(svc.Name, err.Error())
		}
		return storageOf(path)
	})
}

// storageOf returns the kind of storage at a path. It blocks while that storage hangs, so that onStorage starts no
// further lookup of the path.
func storageOf(path string) (vmrecord.ImageStorage, error) {
	const never = 100 * 365 * 24 * time.Hour
	return (&storage.Survey{Limit: never}).ImageStorage(context.Background(), path)
}

// checkNewestData returns an error if a VM would start on an outdated DRBD replica, or on another disk than the one that
// its record describes. It returns those images that are missing, which a libvirt hook may supply.
func (h *Host) checkNewestData(ctx context.Context, c *conn, svc conf.Service, images []domxml.Disk, from source) (missing []string, _ error) {
	recorded, names := from.record.Storage, slices.Collect(maps.Keys(from.devices)) // bypassPools has renamed these
	for _, d := range images {
		names = append(names, d.Image())
	}
	for _, image := range names {
		if !recorded.Guarded(image) {
			continue
		}
		found, err := h.locate(ctx, svc, image, recorded[image].Size)
		if err != nil {
			return nil, fmt.Errorf("cannot determine which storage holds disk %s: %w", image, err)
		}
		if err := recorded.Check(image, found); err != nil {
			return nil, withRemedy(svc, err)
		}
		if found.Kind == "" {
			missing = append(missing, image)
		}
	}
	return missing, h.checkReplicas(ctx, c, svc.FullName(), images)
}

// checkSupplied destroys a VM that has just been created if a libvirt hook has supplied an old copy of one of
// the given images. `runs` is false if the VM is known to be off again.
func (h *Host) checkSupplied(ctx context.Context, c *conn, svc conf.Service, images []string, recorded vmrecord.StorageMap) (runs bool, _ error) {
	for _, image := range images {
		found, _ := h.locate(ctx, svc, image, recorded[image].Size) // storage that does not respond is no reason to destroy a VM
		if err := recorded.Check(image, found); err != nil {
			ran, failure := h.destroy(ctx, c, svc.Name, h.limits.destroy)
			if ran && failure == nil && h.poweredOff != nil {
				h.poweredOff(ctx, svc.FullName(), err)
			}
			return failure != nil, errors.Join(withRemedy(svc, err), failure)
		}
	}
	return true, nil
}

func withRemedy(svc conf.Service, err error) error {
	return fmt.Errorf("%w; %s", err, vmrecord.Remedy(svc.FullName(), err))
}
