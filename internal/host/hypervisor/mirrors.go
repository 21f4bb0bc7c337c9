package hypervisor

import (
	"context"
	"time"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// Mirrors makes the Primary of a DRBD resource follow its VM. mirror.Keeper documents the methods.
type Mirrors interface {
	Promote(ctx context.Context, vm string, images []string) (opened func(), _ error)
	Borrow(ctx context.Context, vm, image string) (opened func(), _ error)
	Share(ctx context.Context, vm string, images []string) error
	Demote(ctx context.Context, vm string) error
}

// UseMirrors installs the manager of DRBD resources. Call it before the first start.
func (h *Host) UseMirrors(m Mirrors) { h.volumes.mirrors = m }

// GuestRuns reports whether this host runs a VM, without asking libvirtd. `handover` is "" unless the VM is migrating away.
func (h *Host) GuestRuns(name string) (runs bool, handover cluster.Handover) {
	if s, ok := h.switchovers.Load(name); ok {
		handover = s.(*switchover).handover()
	}
	run := h.runsOf(name)[name]
	return run.Starting || run.QEMU != 0, handover
}

// pathsOf returns the paths of images. A link or a pool volume can also lead to a DRBD device.
func (h *Host) pathsOf(ctx context.Context, images []domxml.Disk) (paths []string) {
	for _, image := range images {
		path := image.Image()
		if !cluster.InDev(path) && drbd.Loaded("") {
			path, _ = onStorage(ctx, h, path, func() (string, error) { return diskuse.Resolve(image.Image()), nil }) // the start reports a hang
		}
		paths = append(paths, path)
	}
	return paths
}

func (h *Host) promoteMirrors(ctx context.Context, name string, images []domxml.Disk) (opened func(), _ error) {
	if h.volumes.mirrors == nil {
		return func() {}, nil
	}
	return h.volumes.mirrors.Promote(ctx, name, h.pathsOf(ctx, images))
}

func (h *Host) borrowMirror(ctx context.Context, name, path string) (opened func(), _ error) {
	if h.volumes.mirrors == nil {
		return func() {}, nil
	}
	return h.volumes.mirrors.Borrow(ctx, name, path)
}

func (h *Host) shareMirrors(ctx context.Context, name string, vm checkedVM) error {
	if h.volumes.mirrors == nil || len(vm.replicas) == 0 {
		return nil
	}
	return h.volumes.mirrors.Share(ctx, name, h.pathsOf(ctx, imagesOf(vm.live)))
}

// demoteMirrors does nothing while the VM runs on this host.
func (h *Host) demoteMirrors(ctx context.Context, name string, limit time.Duration) {
	if h.volumes.mirrors == nil {
		return
	}
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	if err := h.volumes.mirrors.Demote(ctx, name); err != nil {
		h.noteOnce(name, "this node stays Primary for now: "+err.Error())
	}
}
