package storage

import (
	"context"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
	"fangnetz/internal/sys/wait"
)

// shareOf identifies a file on a network file system. The result is zero if that fails.
func (s *Survey) shareOf(ctx context.Context, f file) vmrecord.Share {
	if !f.mount.Remote() || f.mode != unix.S_IFREG {
		return vmrecord.Share{}
	}
	share, _ := guard(ctx, s, mountTarget(f.mount, f.path, false), s.Limit, func() (vmrecord.Share, error) {
		flags := unix.AT_STATX_FORCE_SYNC
		if CachedByGuest(s.Root + f.path) { // a query of the server would first write the guest's dirty pages
			flags = unix.AT_STATX_DONT_SYNC
		}
		var st unix.Statx_t
		if err := unix.Statx(unix.AT_FDCWD, s.Root+f.path, flags, unix.STATX_INO|unix.STATX_CTIME, &st); err != nil {
			return vmrecord.Share{}, err
		}
		share := vmrecord.Share{Source: sourceOf(f.mount), Inode: st.Ino, Changed: st.Ctime.Sec*1000 + int64(st.Ctime.Nsec)/1e6}
		if f.mount.HasServerInodes() {
			share.Type = f.mount.Type
		}
		return share, nil
	})
	return share
}

// sourceOf names what is mounted. It has the address of an NFS server, whose name may have moved to another one.
func sourceOf(m mounts.Mount) string {
	source := m.Device
	if m.Root != "/" && m.Root != "" {
		source += "[" + m.Root + "]"
	}
	for _, option := range m.Options {
		if address, ok := strings.CutPrefix(option, "addr="); ok && !strings.Contains(source, address) {
			return source + " (" + address + ")"
		}
	}
	return source
}

// Rescan reads the size of a located device again. The result has the new size, or the former one if that fails.
func (s *Survey) Rescan(ctx context.Context, path string, l Location) (Location, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	_, err := wait.Call(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, blockdev.Rescan(ctx, s.Root+path) })
	if device, ok := s.device(context.WithoutCancel(ctx), path); ok {
		l.Size = device.Size()
	}
	return l, err
}
