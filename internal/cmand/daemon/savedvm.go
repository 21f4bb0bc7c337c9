package daemon

import (
	"context"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// Saver is a Hypervisor in which other tools can save the memory of a VM.
type Saver interface {
	SavedMemory(ctx context.Context, svc conf.Service) cluster.SavedMemory
}

// savedMemory answers rgmanager.FindQuery.Saved.
func (x *Executor) savedMemory(ctx context.Context, svc conf.Service, added bool) cluster.SavedMemory {
	saver, ok := x.Hypervisor.(Saver)
	if !ok {
		return ""
	}
	// An unreadable record counts as a run, so that a failing disk delays no failover.
	first, _ := wait.Call(ctx, func(context.Context) (bool, error) {
		record, err := x.Records.Newest(svc.FullName())
		return err == nil && !record.HasRun(), nil
	})
	if !first && !added {
		return ""
	}
	return saver.SavedMemory(ctx, svc)
}
