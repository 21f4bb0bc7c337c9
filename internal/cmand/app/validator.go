package app

import (
	"cmp"
	"context"
	"path/filepath"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/hypervisor"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// validator returns a function that checks configurations against this node.
func validator(p paths, libvirt *hypervisor.Host) daemon.Validator {
	h := confcheck.ThisHost(filepath.Dir(p.config))
	h.Watchdog = cmp.Or(p.watchdog, h.Watchdog)
	h.Defined = func(ctx context.Context, name string) (bool, error) {
		_, found, err := libvirt.VM(ctx, name)
		return found, err
	}
	return func(ctx context.Context, next, active *conf.Document, st *cluster.Status, forecast []cluster.Impact, applying bool) (findings, effects conf.Faults) {
		return h.Check(ctx, confcheck.Proposal{Next: next, Active: active, Status: st, Forecast: forecast, Applying: applying})
	}
}
