package hypervisor

import (
	"context"
	"fmt"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/domxml"
)

// RivalCheck returns an error if another node may have a newer copy of the VM's disks.
type RivalCheck func(ctx context.Context, service string) error

// BeforeIsolatedStart installs the check for a start on a disconnected DRBD replica. Call it
// before the first start.
func (h *Host) BeforeIsolatedStart(check RivalCheck) { h.checkRivals = check }

// replicasOf returns the DRBD devices that back the given disks.
func replicasOf(ctx context.Context, c *conn, images []domxml.Disk) storage.Replicas {
	if !drbd.Loaded("") {
		return nil
	}
	var paths []string
	for _, image := range images {
		path := image.Path()
		if s := image.Source; s.Pool != "" {
			path, _ = query(ctx, c, "/volume/"+s.Pool+"/"+s.Volume, func(_ context.Context, l *link) (string, error) {
				return volumePath(l, s.Pool, s.Volume, false)
			}) // the error is ignored: libvirt reports a missing volume when the VM is started or migrated
		}
		if path != "" {
			paths = append(paths, path)
		}
	}
	return storage.FindReplicas(ctx, paths)
}

// replicaCondition requires that node has every write to the VM's DRBD devices. `known` are the devices
// found earlier. It adds those of disks that were attached since, and returns nothing for a VM without DRBD.
func (h *Host) replicaCondition(ctx context.Context, here *conn, name, node string, known storage.Replicas) ([]condition, error) {
	if drbd.Loaded("") {
		live, err := h.liveDefinition(ctx, here, name)
		if err != nil {
			return nil, fmt.Errorf("cannot list the VM's disks to check their DRBD devices: %w", err)
		}
		known = append(known, h.findReplicas(ctx, here, imagesOf(live))...)
	}
	if len(known) == 0 {
		return nil, nil
	}
	check := func(ctx context.Context) error { return known.CheckMigration(ctx, node) }
	return []condition{{subject: known.String(), check: check, decisive: true}}, nil
}

// checkReplicas returns an error if a VM could start on old data.
func (h *Host) checkReplicas(ctx context.Context, c *conn, service string, images []domxml.Disk) error {
	return h.findReplicas(ctx, c, images).CheckStart(ctx, func() error {
		if h.checkRivals == nil {
			return nil
		}
		return h.checkRivals(ctx, service)
	})
}
