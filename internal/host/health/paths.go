package health

import (
	"context"

	"fangnetz/internal/host/storage"
)

// watchPaths reports the multipath maps that have lost a path, until ctx is canceled.
func (m *Monitor) watchPaths(ctx context.Context) {
	most := storage.PathCounts{}
	for sleep(ctx, probeInterval, nil) {
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		all, err := m.o.Multipaths(limited)
		if cancel(); err == nil && len(all)+len(most) > 0 {
			m.update(ctx, func() { m.degraded = most.Degraded(all) })
		}
	}
}
