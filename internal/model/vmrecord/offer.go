package vmrecord

import (
	"context"
	"fmt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// offer puts a VM that is down into this node's libvirt, so that an administrator can edit it although its holder is
// absent. It installs the whole record, as a start does, because the domain can also be started with virsh.
func (k Keeper) offer(ctx context.Context, svc conf.Service, local Local, newest Copy) error {
	if k.isInstalled(svc, local, newest.Version) {
		return nil
	}
	r, err := k.Prepare(ctx, svc, newest.Version, "")
	if err != nil || r.Definition == "" {
		return err
	}
	if err := k.NoteInstalled(svc, r, newest.Version); err != nil {
		return err
	}
	if err := k.Host.Define(ctx, svc, r.Definition); err != nil {
		return fmt.Errorf("cannot define the VM for virsh edit; correct the output of 'cmand record show %s current', and pass it to virsh define: %w", svc.FullName(), err)
	}
	// Another version of libvirt may spell the definition differently, which must not count as an edit.
	if local, err = k.Host.ReadState(ctx, svc, r); err != nil || !local.Exists {
		return err
	}
	r.Definition = local.Definition
	return k.NoteInstalled(svc, r, newest.Version)
}

// isInstalled reports whether Keeper.offer or a failed start has put a generation into this node's libvirt, and its
// definition is still there.
func (k Keeper) isInstalled(svc conf.Service, local Local, version cluster.RecordVersion) bool {
	c, err := Read(k.Store.files, svc.FullName(), installedFile)
	current := err == nil && c.Version.Term == version.Term && c.Version.Generation == version.Generation
	return current && local.Exists && local.Definition == c.Definition
}
