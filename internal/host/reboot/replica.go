package reboot

import (
	"context"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/sys/wait"
)

// syncPause is the time between two looks at a replica that is not in sync.
const syncPause = 500 * time.Millisecond

func (h Host) devices(ctx context.Context) ([]drbd.Device, error) {
	if !drbd.Loaded(h.Root) {
		return nil, nil
	}
	return drbd.Read(ctx)
}

// shared reports whether a connected peer has all data of a device.
func shared(d drbd.Device) bool {
	return slices.ContainsFunc(d.Peers, func(p drbd.Peer) bool { return p.Connected() && p.Disk == "UpToDate" && p.Replication != "Ahead" })
}

// lastCopies describes the DRBD devices that are current on this host and on no connected peer. It covers the
// devices that no VM definition names, such as those below an NFS export.
func (h Host) lastCopies(ctx context.Context) (texts []string, err error) {
	devices, err := h.devices(ctx)
	for _, d := range devices {
		if d.Current() && !shared(d) {
			texts = append(texts, fmt.Sprintf("the node has the last current copy of DRBD device %s (resource %s); see drbdadm status", d.Path, d.Resource))
		}
	}
	return texts, err
}

// AwaitSync waits until each DRBD device of this host is current and connected to a current peer.
func (h Host) AwaitSync(ctx context.Context) error {
	var problem error
	for {
		devices, err := h.devices(ctx)
		i := slices.IndexFunc(devices, func(d drbd.Device) bool { return !d.Current() || !shared(d) })
		switch {
		case i >= 0:
			problem = fmt.Errorf("DRBD device %s (resource %s) is not in sync; see drbdadm status", devices[i].Path, devices[i].Resource)
		case err == nil:
			return nil
		case problem == nil || ctx.Err() == nil:
			problem = err
		}
		if wait.Sleep(ctx, syncPause) != nil {
			return problem
		}
	}
}
