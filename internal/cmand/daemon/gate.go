package daemon

import (
	"context"
	"errors"
	"fmt"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Health is the executor's view of the health monitors. Each method passes its findings to Core.SetHealth
// before it returns.
type Health interface {
	// Gate probes the storage of a VM, and returns the problem if a probe hangs.
	Gate(ctx context.Context, service string) *cluster.Problem
	// AbandonedMedia returns the CD images on broken storage that Gate disregards.
	AbandonedMedia(service string) []string
	// AwaitFirst waits briefly for the monitor's first probe results.
	AwaitFirst(ctx context.Context)
	// CheckNow has nodes check now whether they can run a VM, and returns their problems. `live` is the XML to
	// check instead of the VM's definition, or "". The last report stands for a member that does not answer.
	// A node that is no member is left out.
	CheckNow(ctx context.Context, service string, nodes cluster.NodeIDs, live string) map[cluster.NodeID]cluster.NodeHealth
}

// gate returns an error if an operation on a VM would block libvirtd, because its storage hangs.
// A blocked libvirtd can no longer check, start or migrate the other VMs of the node.
func (x *Executor) gate(ctx context.Context, service string) error {
	if p := x.Health.Gate(ctx, service); p != nil {
		return notStarted{fmt.Errorf("%s; libvirtd would block on it", p.Text)}
	}
	return nil
}

// guardStop returns an error if a guarded stop (rgmanager.Stop.Guarded) must not begin, because no target of a
// relocation is fit, the VM's storage hangs or, for a hard stop, libvirt does not answer. Hung storage does not
// matter if the VM is not running.
func (x *Executor) guardStop(ctx context.Context, a rgmanager.Stop, c *conf.Config, name string) error {
	if len(a.For) > 0 {
		if err := GuardMove(ctx, x.Health, c, Move{Service: a.Service, From: a.On, To: a.For}); err != nil {
			return notStarted{err}
		}
	}
	hangs := x.gate(ctx, a.Service)
	if hangs == nil && !a.Hard {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	switch vm, _, err := x.Hypervisor.VM(ctx, name); {
	case err != nil && hangs == nil:
		return notStarted{err}
	case err == nil && !vm.Running:
		return nil
	}
	return hangs
}

// checkRestart returns an error if a guard would refuse to start a VM on request, `here` or on another node.
func (x *Executor) checkRestart(ctx context.Context, c *conf.Config, svc *conf.Service, here bool) error {
	if x.guard != nil {
		if err := x.guard.checkDisks(ctx, c, svc.FullName()); err != nil {
			return err
		}
		if use := x.guard.usedByMember(ctx, svc.FullName(), true, ""); use != "" {
			return errors.New(use)
		}
	}
	if err := x.checkRecord(ctx, c, svc, here); err != nil || !here || x.guard == nil {
		return err
	}
	return x.guard.checkImages(ctx, svc.FullName())
}

// checkRecord is vmrecord.Keeper.CheckRestart with a timeout, after which nothing is refused.
func (x *Executor) checkRecord(ctx context.Context, c *conf.Config, svc *conf.Service, here bool) error {
	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()
	refusal, _ := wait.Call(ctx, func(ctx context.Context) (error, error) { return x.keeper(c).CheckRestart(ctx, *svc, here), nil })
	return refusal
}

// resume resumes a VM that an I/O error has paused.
func (x *Executor) resume(ctx context.Context, a rgmanager.Resume, t *local.Task) {
	svc := t.Conf.Service(a.Service)
	if svc == nil || x.gate(ctx, a.Service) != nil {
		return
	}
	if err := x.Hypervisor.Resume(ctx, svc.Name); err != nil {
		x.Warn("cannot resume the VM", "service", a.Service, "err", err)
	}
}

// checkVM checks a VM and, if a probe of its storage fails, the guest's own disk requests. Those can show a fault
// even if libvirtd does not answer.
func (x *Executor) checkVM(ctx context.Context, a local.Check, svc conf.Service) (cluster.Health, error) {
	health, err := x.Hypervisor.Check(ctx, svc, a.Deep)
	mayRun := err != nil || health.Fault == "" && (health.OK || health.ProgramFailed)
	if !a.Suspect || !mayRun {
		return health, err
	}
	fault, detail := x.Hypervisor.DiskFault(ctx, svc.Name, a.Disks)
	health.Active = x.Hypervisor.DisksActive(svc.Name)
	if fault == "" || err != nil && fault != cluster.FaultStalled {
		return health, err
	}
	return cluster.Health{OK: !health.ProgramFailed, ProgramFailed: health.ProgramFailed, Fault: fault, Detail: detail, Active: health.Active,
		Discrepancy: health.Discrepancy}, nil
}
