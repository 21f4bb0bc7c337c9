package hypervisor

import (
	"context"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
)

// BaselineCPU asks the local libvirtd for a migratable <cpu> element that all the given ones support.
func BaselineCPU(ctx context.Context, cpus []string) (string, error) {
	c := newConn(conf.DefaultURI, defaultLimits)
	defer c.Close()
	return do(ctx, c, c.limits.ask, func(_ context.Context, l *link) (string, error) {
		return l.BaselineHypervisorCPU("", "", "", "", cpus, libvirt.CONNECT_BASELINE_CPU_MIGRATABLE)
	})
}
