package storage

import (
	"context"
	"errors"
	"slices"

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
		return vmrecord.ImageStorage{Kind: vmrecord.LocalStorage, Device: l.Device}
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
