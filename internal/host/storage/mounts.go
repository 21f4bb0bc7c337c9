package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/sys/mounts"
)

// Mount is a GFS2 file system in fstab or in the mount table.
type Mount = mounts.Mount

// clustered returns the GFS2 entries that use DLM.
func clustered(table mounts.Table) []Mount {
	return slices.DeleteFunc(table, func(m Mount) bool { return m.Type != "gfs2" || m.Has("lockproto=lock_nolock") })
}

// ConfiguredMounts returns the fstab entries that cmand mounts. Entries with noauto are included, because
// that option is needed to keep systemd from mounting them before DLM runs.
func (h Host) ConfiguredMounts() []Mount {
	return slices.DeleteFunc(clustered(mounts.Fstab(h.Root)), func(m Mount) bool { return m.Has("x-cmand.noauto") })
}

// ActiveMounts returns the mounted GFS2 file systems in mount order.
func (h Host) ActiveMounts() []Mount {
	table, _ := mounts.Active(h.Root)
	return clustered(table)
}

func (h Host) mounted(point string) bool {
	if target, err := filepath.EvalSymlinks(point); err == nil {
		point = target
	}
	return slices.ContainsFunc(h.ActiveMounts(), func(m Mount) bool { return m.Point == point })
}

// mountAll tries to mount every configured entry. It returns the first error from an entry that lacks the
// mount option nofail.
func (s *Supervisor) mountAll(ctx context.Context) (err error) {
	var volumes lvm.Volumes
	if s.progress.LocksStarted {
		if volumes, err = s.Host.shell().List(ctx); err != nil {
			return err
		}
	}
	for _, m := range s.Host.ConfiguredMounts() {
		if failure := s.Host.mount(ctx, m, volumes); failure != nil && m.Has("nofail") {
			s.Log.Warn("cannot mount an optional GFS2 file system", "err", failure)
		} else {
			err = cmp.Or(err, failure)
		}
	}
	if err == nil {
		s.progress.Mounted = true
		s.OnChange(GFS2, true)
	}
	return err
}

func (h Host) shell() lvm.Shell {
	return func(ctx context.Context, script string) (string, error) {
		out, err := h.System.Run(ctx, "sh", "-c", script)
		// The error is unwrapped so that its message omits the text of the script.
		return out, cmp.Or(errors.Unwrap(err), err)
	}
}

func (h Host) mount(ctx context.Context, m Mount, volumes lvm.Volumes) error {
	if v, ok := volumes.Find(m.Device); ok {
		// Activate even if the volume is already mounted, because lvcreate leaves an exclusive lock.
		if err := h.shell().Activate(ctx, v, lvm.Shared); err != nil {
			return err
		}
	}
	if h.mounted(m.Point) {
		return nil
	}
	if err := os.MkdirAll(h.path(m.Point), 0o755); err != nil {
		return err
	}
	if _, err := h.System.Run(ctx, "mount", "--target", m.Point); err != nil {
		return fmt.Errorf("%w; run cmand doctor to check the lock table and the journals", err)
	}
	return nil
}

// unmountAll unmounts all clustered GFS2 file systems. That includes those that are not in fstab, because
// they hold lockspaces too.
func (s *Supervisor) unmountAll(ctx context.Context) error {
	for _, m := range slices.Backward(s.Host.ActiveMounts()) {
		if _, err := s.Host.System.Run(ctx, "umount", m.Point); err != nil {
			return err
		}
		s.progress.Mounted = false
	}
	s.OnChange(GFS2, false)
	return nil
}

// killMountUsers kills the processes that use a GFS2 mount, such as login shells, which systemd would
// stop only after cmand.
func (s *Supervisor) killMountUsers(ctx context.Context) {
	for _, m := range s.Host.ActiveMounts() {
		pids, err := s.Host.System.Run(ctx, "fuser", "--kill", "--ismountpoint", "--mount", m.Point)
		s.Log.Warn("killing the users of a GFS2 file system because the host is shutting down", "mountpoint", m.Point, "pids", pids, "err", err)
	}
}
