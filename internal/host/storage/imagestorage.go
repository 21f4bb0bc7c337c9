package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// ImageStorage returns the kind of storage that holds a disk. It is zero if the disk does not exist on this node.
func (l Location) ImageStorage() (p vmrecord.ImageStorage) {
	replicated := slices.ContainsFunc(l.Targets, func(t Target) bool { return t.Need.Kind == cluster.NeedReplica })
	switch p.Device = l.Device; {
	case replicated:
		p.Kind = vmrecord.ReplicatedStorage
	case l.Local != "":
		return vmrecord.ImageStorage{Kind: vmrecord.LocalStorage, Device: l.Device, Origin: l.Origin}
	case len(l.Targets) > 0 || l.Device != "":
		p.Kind, p.Size, p.Share = vmrecord.SharedStorage, l.Size, l.Share
	}
	if len(l.Targets) > 0 && l.Targets[0].Need.Kind == cluster.NeedMount {
		p.Mount = l.Targets[0].Need.Name
	}
	return p
}

// ImageStorage returns the kind of storage that holds the file or device at a path. Unlike Locate, it reads no data
// and runs no program. The error is an *Outage if the path leads through a mount that hangs.
func (s *Survey) ImageStorage(ctx context.Context, path string) (vmrecord.ImageStorage, error) {
	d := domxml.Disk{Source: domxml.Source{File: path}}
	l, isDevice := blockDriver{}.locate(ctx, s, d)
	if !isDevice {
		l, _ = fileDriver{}.locate(ctx, s, d)
	}
	if _, hangs := errors.AsType[*Outage](l.Err); hangs || ctx.Err() != nil {
		return vmrecord.ImageStorage{}, errors.Join(l.Err, ctx.Err())
	}
	return l.ImageStorage(), nil
}

// onThisHost returns the origin of a local image.
func onThisHost(identity string) vmrecord.Origin {
	host, _ := os.Hostname() // without it, the origin is unknown
	return vmrecord.Origin{Host: host, Identity: identity}
}

// originOf identifies a file on a local file system. Its identity is empty if that fails.
func (s *Survey) originOf(ctx context.Context, f file) vmrecord.Origin {
	identity, _ := guard(ctx, s, mountTarget(f.mount, f.path, false), s.Limit, func() (string, error) {
		var st unix.Statx_t
		if err := unix.Statx(unix.AT_FDCWD, s.Root+f.path, 0, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
			return "", err
		}
		return FileIdentity(st), nil
	})
	return onThisHost(identity)
}

// FileIdentity returns the inode number and birth time of a file. It is empty without a birth time, because two file
// systems can have the same inode number.
func FileIdentity(st unix.Statx_t) string {
	if st.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf("%d %d.%09d", st.Ino, st.Btime.Sec, st.Btime.Nsec)
}
