package daemon

import (
	"context"
	"strings"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// refuseBusy returns the result of a move that a VM's hold or disk move prevents, or nil. Before a stop, it also asks
// libvirt; a migration does that itself.
func (x *Executor) refuseBusy(ctx context.Context, t *local.Task) rgmanager.Event {
	busy := t.Busy
	if _, stops := t.Action.(rgmanager.Stop); stops && busy == "" && t.Yields != "" && x.gate(ctx, t.Yields) == nil {
		busy, _ = x.Hypervisor.Busy(ctx, strings.TrimPrefix(t.Yields, "vm:")) // the stop reports an error
	}
	if busy == "" {
		return nil
	}
	return rgmanager.Done{Error: "the VM is busy: " + busy, Busy: busy, Running: true, Unstarted: true}
}

func (x *Executor) probeBusy(ctx context.Context, a local.ProbeBusy) rgmanager.Event {
	busy, err := x.Hypervisor.Busy(ctx, strings.TrimPrefix(a.Service, "vm:"))
	if err != nil {
		return nil
	}
	return rgmanager.BusyChanged{Reason: busy}
}

func (x *Executor) diskStep(ctx context.Context, a local.DiskStep) (result local.DiskStepped) {
	name := strings.TrimPrefix(a.Service, "vm:")
	switch a.Move.Phase {
	case cluster.DiskCopying:
		result.Err = x.Hypervisor.CopyDisk(ctx, name, a.Move, func(percent int) { x.DiskProgress(a.Service, percent) })
	case cluster.DiskSwitching:
		if x.moves != nil {
			result.Err = x.moves.checkSwitch(ctx, a.Service, a.Move)
		}
		if result.Err == nil {
			result.Err = x.Hypervisor.SwitchDisk(ctx, name, a.Move)
		}
	default:
		result.DiskMoveEnd, result.Err = x.Hypervisor.EndDiskMove(ctx, name, a.Move, x.durableImage(a))
	}
	return result
}

// durableImage returns the image on which a failover would start the disk of a move, or "" if that is uncertain.
func (x *Executor) durableImage(a local.DiskStep) string {
	if a.Unmanaged {
		return a.Move.To
	}
	if stored, err := x.Records.Newest(a.Service); err == nil && stored.Version == a.Durable {
		for _, d := range stored.Disks {
			if d.Target == a.Move.Disk {
				return d.Source
			}
		}
	}
	return ""
}
