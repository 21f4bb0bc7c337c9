package health

import (
	"context"
	"time"

	"fangnetz/internal/sys/blockdev"
)

// sizeInterval is how soon a grown device is noticed. Until then, a failover would accept a node that has the old size.
const sizeInterval = time.Second

// watchSizes checks a service again when one of its devices has changed its size, until ctx is canceled. libvirt has
// no event for that. It reads only sysfs.
func (m *Monitor) watchSizes(ctx context.Context) {
	for known := map[string]int64{}; sleep(ctx, sizeInterval, nil); {
		sizes := map[string]int64{}
		for service, paths := range m.devices() {
			for _, path := range paths {
				if _, read := sizes[path]; !read {
					sizes[path] = blockdev.Named("", path).Size()
				}
				if sizes[path] == 0 { // a logical volume is not active
					sizes[path] = known[path]
				}
				if resized := known[path] != 0 && sizes[path] != known[path]; resized {
					m.Recheck(service)
					m.o.Resized(ctx, service)
				}
			}
		}
		known = sizes
	}
}

// devices returns the paths of the block devices of each service.
func (m *Monitor) devices() map[string][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[string][]string{}
	for service, v := range m.vms {
		if len(v.devices) > 0 {
			all[service] = v.devices
		}
	}
	return all
}
