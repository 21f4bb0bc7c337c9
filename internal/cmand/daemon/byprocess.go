package daemon

import (
	"context"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// A silent libvirtd would keep every VM from starting on the other nodes. The process table answers in its place, but
// only that a VM is off, and only where the manager allows that.

// findVMs returns what libvirt reports about the VMs of a Find, and those that only the process table has ruled out.
func (x *Executor) findVMs(ctx context.Context, a rgmanager.Find, c *conf.Config) (vms map[string]cluster.VM, off map[string]bool, err error) {
	off = map[string]bool{}
	if a.Silent {
		off = x.ruledOut(ctx, a.Services)
		a.Services = slices.DeleteFunc(slices.Clone(a.Services), func(q rgmanager.FindQuery) bool { return off[vmName(q)] })
	}
	limited, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	if vms, err = x.queriedVMs(limited, a, c); err != nil {
		answered := func(q rgmanager.FindQuery) bool { _, reported := vms[vmName(q)]; return reported }
		maps.Copy(off, x.ruledOut(ctx, slices.DeleteFunc(slices.Clone(a.Services), answered)))
	}
	return vms, off, err
}

func vmName(q rgmanager.FindQuery) string { return strings.TrimPrefix(q.Service, "vm:") }

func (x *Executor) ruledOut(ctx context.Context, queries []rgmanager.FindQuery) map[string]bool {
	var names []string
	unrecorded := map[string]bool{}
	for _, q := range queries {
		if q.ByProcess {
			names, unrecorded[vmName(q)] = append(names, vmName(q)), q.Unrecorded
		}
	}
	off := map[string]bool{}
	if len(names) == 0 {
		return off
	}
	for name, vm := range x.Hypervisor.SeenOff(ctx, names) {
		if !vm.HasState || !unrecorded[name] {
			off[name] = true
		}
	}
	return off
}

// offVMs returns Probed.OffVMs.
func (x *Executor) offVMs(ctx context.Context, a rgmanager.Probe, c *conf.Config) (off []string) {
	if !a.ByProcess {
		return nil
	}
	var names []string
	for _, svc := range c.Services {
		if svc.VM != nil {
			names = append(names, svc.Name)
		}
	}
	for name := range x.Hypervisor.SeenOff(ctx, names) {
		off = append(off, "vm:"+name)
	}
	slices.Sort(off)
	return off
}
