package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/ssh"
)

// volumeTimeout is the timeout for LVM commands, which block while DLM waits for quorum or fencing.
const volumeTimeout = time.Minute

// volumeState is a Host's state for logical volumes in shared volume groups. None of it has to survive a
// restart: the next node that needs a volume has this one release a leftover lock.
type volumeState struct {
	root  string // prefix for storage.HasVolumes; empty except in tests
	shell storage.Shell
	vms   sync.Map // *vmVolumes by VM name

	mirrors Mirrors // may be nil
}

// vmVolumes serializes the volume operations of one VM.
type vmVolumes struct {
	busy    chan struct{} // used as a mutex that guards `devices` and `kept`
	kept    error         // see KeptLocks
	devices []blockDevice // last known devices; libvirt forgets a transient VM when it crashes
	held    atomic.Bool   // this node is known to hold the locks that the running VM needs
}

// blockDevice is a disk or backing image that may be a logical volume.
type blockDevice struct {
	path   string
	shared bool // shareable or read-only, so other VMs may use it
}

// volumeUse is a logical volume and the LVM lock mode, shared or exclusive, that a running VM needs for it.
type volumeUse struct {
	storage.Volume
	mode storage.Mode
}

// blockDevices returns the disk images that are device paths, and so may be logical volumes.
func blockDevices(images []domxml.Disk) (devices []blockDevice) {
	for _, image := range images {
		path := cmp.Or(image.Source.Dev, image.Source.File)
		if cluster.InDev(path) && !slices.ContainsFunc(devices, func(d blockDevice) bool { return d.path == path }) {
			devices = append(devices, blockDevice{path, bool(image.Shareable || image.ReadOnly)})
		}
	}
	return devices
}

// of returns the volume state of a VM, or nil if this node has no shared volume groups.
func (s *volumeState) of(name string) *vmVolumes {
	if !storage.HasVolumes(s.root) {
		return nil
	}
	vm, _ := s.vms.LoadOrStore(name, &vmVolumes{busy: make(chan struct{}, 1)})
	return vm.(*vmVolumes)
}

func (vm *vmVolumes) lock(ctx context.Context) error {
	select {
	case vm.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("an earlier LVM command is still running; see 'dlm_tool ls': %w", context.Cause(ctx))
	}
}

func (vm *vmVolumes) unlock() { <-vm.busy }

// resolve returns the devices that are logical volumes in shared volume groups, each with its lock mode.
func (s *volumeState) resolve(ctx context.Context, devices []blockDevice) ([]volumeUse, error) {
	var paths []string
	for _, d := range devices {
		paths = append(paths, d.path)
	}
	all, err := storage.Volumes(ctx, s.root, s.shell, paths)
	var uses []volumeUse
	for _, d := range devices {
		switch v, ok := all.Find(d.path); {
		case !ok && err == nil:
			err = storage.CheckListed(s.root, all, d.path)
		case !ok:
		case d.shared && v.CheckShareable() == nil:
			uses = append(uses, volumeUse{v, storage.Shared})
		default:
			uses = append(uses, volumeUse{v, storage.Exclusive})
		}
	}
	return uses, err
}

// currentDevices returns the devices in libvirt's XML, which includes hot-plugged disks.
func (h *Host) currentDevices(ctx context.Context, c *conn, name string) ([]blockDevice, error) {
	text, err := onDomain(ctx, c, c.limits.ask, name, func(d *libvirt.Domain) (string, error) { return d.GetXMLDesc(0) })
	return blockDevices(h.withHeaderImages(ctx, imagesOf(text))), err
}

// activateVolumes activates the volumes of a VM that is about to start.
func (h *Host) activateVolumes(ctx context.Context, svc conf.Service, images []domxml.Disk) error {
	vm := h.volumes.of(svc.Name)
	if vm == nil {
		return nil
	}
	if err := vm.lock(ctx); err != nil {
		return err
	}
	defer vm.unlock()
	for known := -1; len(images) > known; images = h.withHeaderImages(ctx, images) {
		if devices := blockDevices(images); known < 0 || len(devices) > len(vm.devices) {
			if err := h.acquireVolumes(ctx, svc, vm, devices, true); err != nil {
				return err
			}
		}
		known = len(images)
	}
	return nil
}

// RefreshVolumes precedes every start of a domain, also by another program.
func (h *Host) RefreshVolumes(ctx context.Context, name string, images []domxml.Disk) {
	h.refreshVolumes(ctx, h.volumes.shell, name, images)
}

// refreshVolumes has a node reload the volumes of a VM that no lock manager knows. A failure does not prove that they have moved.
func (h *Host) refreshVolumes(ctx context.Context, on storage.Shell, name string, images []domxml.Disk) {
	ctx, cancel := withLimit(ctx, h.limits.storage)
	defer cancel()
	var paths []string
	for _, d := range images {
		if d.Source.File == "" || cluster.InDev(d.Source.File) { // the lookup of a file could hang
			paths = append(paths, diskuse.Resolve(d.Image()))
		}
	}
	if err := on.RefreshUnlocked(ctx, h.volumes.root, paths); err != nil {
		h.noteOnce(name, err.Error())
	}
}

// acquireVolumes takes the LVM locks that a running VM needs. The caller has locked vm. If `refresh` is true,
// volumes that are already active are reloaded, which briefly suspends them.
func (h *Host) acquireVolumes(ctx context.Context, svc conf.Service, vm *vmVolumes, devices []blockDevice, refresh bool) error {
	vm.devices = devices
	uses, err := h.volumes.resolve(ctx, devices)
	for _, u := range uses {
		if refresh {
			err = errors.Join(err, h.volumes.shell.Refresh(ctx, u.Volume))
		}
		err = errors.Join(err, h.volumes.shell.Acquire(ctx, u.Volume, u.mode, h.peerShells(svc)))
	}
	vm.held.Store(err == nil)
	return err
}

// repairVolumes corrects the locks of a running VM that this process did not start, or whose
// migration was interrupted. It works in the background, so that a status check never waits for DLM.
func (h *Host) repairVolumes(ctx context.Context, c *conn, svc conf.Service) {
	vm := h.volumes.of(svc.Name)
	if vm == nil || vm.held.Load() {
		return
	}
	select {
	case vm.busy <- struct{}{}:
	default:
		return // the next status check tries again
	}
	go func() {
		defer vm.unlock()
		ctx, cancel := withLimit(context.WithoutCancel(ctx), volumeTimeout)
		defer cancel()
		devices, err := h.currentDevices(ctx, c, svc.Name)
		if err == nil {
			err = h.acquireVolumes(ctx, svc, vm, devices, false)
		}
		if err != nil {
			h.note(svc.Name, "cannot lock the logical volumes of the running VM: "+err.Error())
		}
	}()
}

// devicesBeforeStop returns a VM's block devices, for a later call of releaseVolumes. Call it before the
// stop, because libvirt forgets a transient VM afterwards.
func (h *Host) devicesBeforeStop(ctx context.Context, name string) []blockDevice {
	if h.volumes.of(name) == nil {
		return nil
	}
	devices, _ := h.currentDevices(ctx, h.at(name)[0], name) // after an error, releaseVolumes uses the last known devices
	return devices
}

// releaseVolumes deactivates the exclusive volumes of a stopped VM: the VM's last known devices and the
// additional ones that the caller passes. A deactivation that takes longer than the given duration continues
// in the background. KeptLocks tells whether it has left a lock that no other node can take over.
func (h *Host) releaseVolumes(ctx context.Context, name string, more []blockDevice, wait time.Duration) {
	h.demoteMirrors(ctx, name, wait)
	vm := h.volumes.of(name)
	if vm == nil {
		return
	}
	vm.held.Store(false)
	waiting, stopWaiting := context.WithTimeout(ctx, wait)
	defer stopWaiting()
	if err := vm.lock(waiting); err != nil {
		h.noteOnce(name, "the VM's logical volumes stay active: "+err.Error())
		return
	}
	go func() {
		defer stopWaiting()
		defer vm.unlock()
		ctx, cancel := withLimit(context.WithoutCancel(ctx), volumeTimeout)
		defer cancel()
		devices := slices.Concat(vm.devices, more)
		uses, err := h.volumes.resolve(ctx, devices)
		if vm.devices, vm.kept = nil, nil; errors.Is(err, storage.ErrLockKept) {
			vm.devices, vm.kept = devices, err
		}
		for i, u := range uses {
			if u.mode == storage.Exclusive && slices.Index(uses, u) == i {
				err = errors.Join(err, h.volumes.shell.Deactivate(ctx, u.Volume))
			}
		}
		if err != nil {
			h.noteOnce(name, "the VM's logical volumes stay active: "+err.Error())
		}
	}()
	<-waiting.Done()
}

// KeptLocks returns an error if the last stop of a VM could not release a volume, because this node has lost its
// storage. LVM commands that wait for DLM are no such error.
func (h *Host) KeptLocks(ctx context.Context, name string) error {
	ctx, cancel := withLimit(ctx, volumeTimeout)
	defer cancel()
	vm := h.volumes.of(name)
	if vm == nil || vm.lock(ctx) != nil {
		return nil
	}
	defer vm.unlock()
	return vm.kept
}

// shareVolumes activates a VM's volumes on both nodes of a live migration. The caller must call unshare
// afterwards, even after an error. unshare makes the volumes exclusive again on the node that has the VM.
func (h *Host) shareVolumes(ctx context.Context, here *conn, to remote, name string) (unshare func(ctx context.Context, arrived bool), err error) {
	unshare = func(context.Context, bool) {}
	vm := h.volumes.of(name)
	if vm == nil {
		return unshare, nil
	}
	ctx, cancel := withLimit(ctx, volumeTimeout)
	defer cancel()
	if err := vm.lock(ctx); err != nil {
		return unshare, err
	}
	source, target := h.volumes.shell, remoteShell(to)
	var converted []storage.Volume
	unshare = func(ctx context.Context, arrived bool) {
		defer vm.unlock()
		owner, other := source, target
		if arrived {
			owner, other = target, source
		}
		if err := makeExclusive(ctx, converted, owner, other); err != nil {
			h.note(name, "the VM's logical volumes stay shared until its next status check: "+err.Error())
		}
	}
	devices, err := h.currentDevices(ctx, here, name)
	if err != nil {
		return unshare, err
	}
	uses, err := h.volumes.resolve(ctx, devices)
	vm.held.Store(false)
	for _, u := range uses {
		if err := source.Activate(ctx, u.Volume, storage.Shared); err != nil {
			return unshare, err
		}
		if u.mode == storage.Exclusive {
			converted = append(converted, u.Volume)
		}
		// Check only after the lock is shared, because a pvmove or snapshot can begin until then.
		if err := storage.CheckShareable(ctx, source, u.Volume); err != nil {
			return unshare, err
		}
		if err := errors.Join(target.Refresh(ctx, u.Volume), target.Activate(ctx, u.Volume, storage.Shared)); err != nil {
			return unshare, fmt.Errorf("on the target: %w", err)
		}
	}
	return unshare, err
}

// makeExclusive deactivates the volumes on the other node and activates them exclusively on the owner. If a
// migration's outcome is uncertain, the caller may have named the wrong node as the owner. LVM then refuses
// both steps, because the VM has the volume open on the other node.
func makeExclusive(ctx context.Context, volumes []storage.Volume, owner, other storage.Shell) (err error) {
	ctx, cancel := withLimit(ctx, volumeTimeout)
	defer cancel()
	for _, v := range volumes {
		err = errors.Join(err, other.Deactivate(ctx, v), owner.Activate(ctx, v, storage.Exclusive))
	}
	return err
}

func remoteShell(r remote) storage.Shell {
	return func(ctx context.Context, script string) (string, error) { return "", r.Run(ctx, ssh.Script(script)) }
}

// peerShells returns a shell for each other node, by node name. Each connects as a migration of the VM
// would.
func (h *Host) peerShells(svc conf.Service) map[string]storage.Shell {
	h.mu.Lock()
	defer h.mu.Unlock()
	shells := map[string]storage.Shell{}
	for _, node := range h.peers {
		shells[node] = func(ctx context.Context, script string) (string, error) {
			ctx, cancel := withLimit(ctx, volumeTimeout)
			defer cancel()
			to, err := target(svc.VM, node)
			if err != nil {
				return "", err
			}
			r, err := h.dial(ctx, to)
			if err != nil {
				return "", err
			}
			defer r.Close()
			return remoteShell(r)(ctx, script)
		}
	}
	return shells
}
