package daemon

import (
	"context"
	"strings"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/blockdev"
)

// resized has the record of a VM follow the new size of its device. The health report carries that of a <service>.
func (h *healthChecks) resized(ctx context.Context, service string) {
	if name, isVM := strings.CutPrefix(service, "vm:"); isVM {
		h.runOnLoop(ctx, func() []local.Effect {
			return h.core.Changed(time.Now(), cluster.VMEvent{VM: cluster.VM{Name: name}, FilesOnly: true})
		})
	}
}

// rescanGrown rescans the devices that a <service> has at a larger size than this node, once for each size. The
// readiness check does that for VMs. It runs on the loop.
func (h *healthChecks) rescanGrown(ctx context.Context, applied rgmanager.Event) {
	m := h.core.Manager()
	if _, reported := applied.(rgmanager.HealthChanged); !reported || m == nil {
		return
	}
	for path, size := range m.GrownDevices(h.self) {
		if before, _ := h.rescanned.Swap(path, size); before != size {
			go func() { // abandoned if the storage hangs
				ctx, cancel := context.WithTimeout(ctx, checkTime)
				defer cancel()
				if err := blockdev.Rescan(ctx, path); err != nil {
					h.log.Warn("a device has grown on another node", "device", path, "err", err)
				}
			}()
		}
	}
}
