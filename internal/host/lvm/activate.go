package lvm

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"fangnetz/internal/sys/blockdev"
)

// Mode is the lock mode in which a volume is activated.
type Mode int

// The activation modes.
const (
	Exclusive Mode = iota
	Shared
)

// ErrLocked means that another node holds a conflicting lock.
var ErrLocked = errors.New("it is active on another node")

// Activate activates a volume, or converts the lock of an active one. If this node has not joined the volume
// group's lockspace, for example because the group is new, Activate joins it first. It looks for the
// lockspace in sysfs, which does not show sanlock lockspaces, so for sanlock the join always runs. A repeated
// join is harmless, and waits for one that is in progress.
func (sh Shell) Activate(ctx context.Context, v Volume, mode Mode) error {
	script := fmt.Sprintf("[ -d %s ] || vgchange --lock-start %s || exit; ", v.lockspace(), v.Group)
	switch {
	case mode == Shared:
		if err := v.CheckShareable(); err != nil {
			return err
		}
		script += "lvchange -K -asy "
	case v.Name == "":
		script += "vgchange -aey "
	default:
		script += "lvchange -K -aey "
	}
	_, err := sh(ctx, environment+script+v.String())
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "locked by other host") && v.pool != "":
		return fmt.Errorf("cannot activate %s in the thin pool %s/%s: %w; deactivate all volumes of the pool there", v, v.Group, v.pool, ErrLocked)
	case strings.Contains(err.Error(), "locked by other host"):
		return fmt.Errorf("cannot activate %s: %w; close it there and run 'lvchange -an %[1]s'", v, ErrLocked)
	}
	return fmt.Errorf("cannot activate %s: %s", v, oneLine(err))
}

// Refresh reloads a volume if it is active. That is necessary after a resize, because lvextend updates only
// the node on which it runs.
func (sh Shell) Refresh(ctx context.Context, v Volume) error {
	if _, err := sh(ctx, fmt.Sprintf("%s[ ! -e /dev/mapper/%s ] || lvchange --refresh %s", environment, v.mapperName(), v)); err != nil {
		return fmt.Errorf("cannot refresh %s: %s", v, oneLine(err))
	}
	return nil
}

// Deactivate deactivates a volume and releases its lock. LVM refuses if the volume or one of
// its snapshots is open, so this never takes a disk from a running VM.
func (sh Shell) Deactivate(ctx context.Context, v Volume) error {
	script := fmt.Sprintf("%s[ -d %s ] || [ -e %s ] || exit 0; lvchange -an %s", environment, v.lockspace(), v.leaseDevice(), v)
	// Deactivate the thin pool too, because lvcreate leaves it active. LVM keeps the pool's lock while
	// another volume needs it.
	if v.pool != "" {
		script += fmt.Sprintf(" && lvchange -an %s/%s", v.Group, v.pool)
	}
	if _, err := sh(ctx, script); err != nil {
		return fmt.Errorf("cannot deactivate %s: %s", v, oneLine(err))
	}
	return nil
}

func (v Volume) lockspace() string { return lockspaceDir + "/lvm_" + v.Group }

// leaseDevice returns the device that stores the locks of a sanlock volume group. The device is active while
// this node has joined the group's lockspace.
func (v Volume) leaseDevice() string {
	return "/dev/mapper/" + Volume{Group: v.Group, Name: "lvmlock"}.mapperName()
}

// Acquire is like Activate, but handles a volume that is active and unused on another node, as after lvcreate
// or an interrupted migration. If the volume is locked, Acquire deactivates the volume on the peers, which
// are keyed by node name. Acquire returns as soon as the activation succeeds, without waiting for unreachable
// peers.
func (sh Shell) Acquire(ctx context.Context, v Volume, mode Mode, peers map[string]Shell) error {
	err := sh.Activate(ctx, v, mode)
	if !errors.Is(err, ErrLocked) {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(peers))
	for name, peer := range peers {
		go func() {
			err := peer.Deactivate(ctx, v)
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			results <- err
		}()
	}
	var refusals strings.Builder
	for range peers {
		if refusal := <-results; refusal != nil {
			fmt.Fprintf(&refusals, " (%v)", refusal)
		} else if err = sh.Activate(ctx, v, mode); !errors.Is(err, ErrLocked) {
			return err
		}
	}
	return fmt.Errorf("%w%s", err, &refusals)
}

// RefreshUnlocked reloads those of some devices that are active volumes of a group without a lock manager. Such a volume is
// active on every node, and only the node that has run pvmove or lvextend knows its new extents. The paths are those of
// this node, and root is empty except in tests.
func (sh Shell) RefreshUnlocked(ctx context.Context, root string, paths []string) (err error) {
	for _, path := range paths {
		d := blockdev.Named(root, path)
		if !strings.HasPrefix(d.Attribute("dm/uuid"), "LVM-") || Locked(root, d) {
			continue
		}
		name := d.Attribute("dm/name") // LVM allows no character that needs quoting
		if _, failed := sh(ctx, fmt.Sprintf("%s[ ! -e /dev/mapper/%s ] || lvchange --refresh /dev/mapper/%[2]s", environment, name)); failed != nil {
			err = errors.Join(err, fmt.Errorf("cannot refresh %s: %s", name, oneLine(failed)))
		}
	}
	return err
}
