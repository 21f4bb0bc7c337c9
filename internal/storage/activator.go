package storage

import (
	"context"
	"errors"
	"maps"
	"slices"

	"fangnetz/internal/domxml"
	"fangnetz/internal/lvm"
)

// Shell runs a script on this or another node. Only the local one has to return its output.
type Shell = lvm.Shell

// LocalShell is the Shell of this node.
var LocalShell = lvm.Local

// Mode says whether other nodes may have a volume active too.
type Mode = lvm.Mode

// The activation modes.
const (
	Exclusive = lvm.Exclusive
	Shared    = lvm.Shared
)

// activator is a driver whose volumes must be activated on a node before a VM can use them.
type activator interface {
	// enabled reports whether the node can have such volumes. It runs no program.
	enabled(root string) bool
	// volumes returns, by path, those of the paths that name its volumes.
	volumes(ctx context.Context, local Shell, paths []string) (map[string]Volume, error)
}

// Volume is storage that must be activated. Its values are comparable.
type Volume interface {
	String() string
	// Shareable reports whether two nodes could have the volume active when it was looked up.
	Shareable() bool
	// CheckShareable looks again. Its answer holds for as long as the volume is Shared.
	CheckShareable(ctx context.Context, local Shell) error
	// Activate activates the volume, or changes its mode.
	Activate(ctx context.Context, on Shell, mode Mode) error
	// Acquire is Activate, but first takes the volume from peers that do not have it open.
	Acquire(ctx context.Context, on Shell, mode Mode, peers map[string]Shell) error
	// Refresh applies changes from other nodes to a volume that is active.
	Refresh(ctx context.Context, on Shell) error
	// Deactivate fails if the volume is open.
	Deactivate(ctx context.Context, on Shell) error
}

func activators(root string) (enabled []activator) {
	for _, d := range drivers {
		if a, ok := d.(activator); ok && a.enabled(root) {
			enabled = append(enabled, a)
		}
	}
	return enabled
}

// HasVolumes reports whether any storage of this node needs activation. It runs no program.
// root is empty except in tests.
func HasVolumes(root string) bool { return len(activators(root)) > 0 }

// Bypasses reports whether VMs on this node use the volumes of a storage pool by device path. libvirt
// can start a logical pool only by activating its whole group, which would take the locks of other VMs.
func Bypasses(root string, p domxml.Pool) bool { return p.Type == "logical" && HasVolumes(root) }

// IsDevice reports whether a path can name a Volume.
func IsDevice(path string) bool { return lvm.IsDevice(path) }

// Volumes returns, by path, those of the paths that need activation. The paths need not exist.
func Volumes(ctx context.Context, root string, local Shell, paths []string) (found map[string]Volume, err error) {
	if !slices.ContainsFunc(paths, IsDevice) {
		return nil, nil
	}
	found = map[string]Volume{}
	for _, a := range activators(root) {
		volumes, failure := a.volumes(ctx, local, paths)
		maps.Copy(found, volumes)
		err = errors.Join(err, failure)
	}
	return found, err
}
