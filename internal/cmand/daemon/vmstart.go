package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

// installTime is the timeout for restoring a VM's state from its record before the VM starts.
const installTime = time.Minute

// notStarted is an error that occurred before libvirt was asked to start a VM.
type notStarted struct{ error }

func (notStarted) Is(target error) bool { return target == cluster.ErrUnstarted }

// declined is the error for rgmanager.Done.Declined.
type declined struct{ notStarted }

// startVM restores a VM's state on this node from its record, and starts the VM.
func (x *Executor) startVM(ctx context.Context, svc conf.Service, a rgmanager.Start, c *conf.Config) error {
	abandoned := x.Health.AbandonedMedia(a.Service)
	switch r := a.Record; {
	case len(abandoned) > 0 && !a.MayEject:
		return notStarted{fmt.Errorf("the storage of %s hangs or fails", abandoned[0])}
	case r.Problem != "" && r.Holder == a.On:
		return x.launch(ctx, svc, x.keeper(c).StorageOnly(svc).Without(abandoned))
	case r.Problem != "":
		return notStarted{fmt.Errorf("the VM record is stale (%s: %s); start the VM on that node, or accept the record with 'cmand record restore %s current'",
			c.NodeName(r.Holder), r.Problem, a.Service)}
	}
	limited, cancel := context.WithTimeoutCause(ctx, installTime, fmt.Errorf("libvirt or the disk did not respond within %v", installTime))
	defer cancel()
	record, err := wait.Call(limited, func(ctx context.Context) (vmrecord.Record, error) {
		keeper := x.keeper(c)
		keeper.Unwatched = a.Record.Unwatched
		return keeper.Prepare(ctx, svc, a.Record.Version, a.Definition)
	})
	if err != nil {
		return notStarted{fmt.Errorf("cannot start VM %q: %w", svc.Name, err)}
	}
	record = x.followOverlays(ctx, svc, record)
	if err := record.CheckEdits(a.Service); err != nil && a.Enables {
		return declined{notStarted{err}}
	}
	record = record.WithoutSlices().Without(abandoned)
	for _, record = range append(x.withUnplugged(ctx, c, svc, record), record) {
		record, err = x.startWithoutMissing(ctx, svc, a, record)
		// A failure of another disk, such as the lock of a dead node, may end between two attempts.
		if !errors.Is(err, cluster.ErrUnstarted) || ctx.Err() != nil || record.NamesDisk(err) {
			break
		}
	}
	if err != nil && ctx.Err() == nil {
		if err := inTime(ctx, filesTime, func(context.Context) error { return x.keeper(c).NoteInstalled(svc, record, a.Record.Version) }); err != nil {
			x.Warn("the failed start may leave a definition in libvirt", "service", a.Service, "err", err)
		}
		return record.ExplainStart(a.Service, err)
	}
	if err == nil && x.guard != nil {
		x.guard.noteDisks(ctx, a.Service, record)
	}
	return err
}

// followOverlays lets the definition overrule the record where it names the newer overlay of a recorded disk.
func (x *Executor) followOverlays(ctx context.Context, svc conf.Service, record vmrecord.Record) vmrecord.Record {
	for _, d := range record.Replaced() {
		if disk, err := domxml.ParseDisk(d.XML); err == nil && x.checkChains != nil {
			refusal := x.checkChains(ctx, domxml.Domain{Name: svc.Name, Disks: []domxml.Disk{disk}}, record.Chains)
			if errors.Is(refusal, vmrecord.NewerOverlay{Image: d.Source, Overlay: d.Outdated}) {
				record = record.Following(d.Outdated)
			}
		}
	}
	return record
}

// withUnplugged returns the records to try before `record`, which get back the drives that the guest has lost. The first has
// all that nothing else uses. If that start fails because one is gone, each of the others has one of them.
func (x *Executor) withUnplugged(ctx context.Context, c *conf.Config, svc conf.Service, record vmrecord.Record) (attempts []vmrecord.Record) {
	if x.guard == nil || len(record.Unplugged()) == 0 {
		return nil
	}
	file, _ := x.Hypervisor.DefinitionFile(ctx, svc) // the start reports both errors
	domain, err := domxml.Open(cmp.Or(file.Text, record.Definition))
	whole := record
	for _, d := range record.Unplugged() {
		if err != nil || domain.Content(d.Target) != d.Named {
			continue
		}
		if why := x.guard.whyStaysOut(ctx, svc.FullName(), domain.DiskXML(domain.DiskIndex(d.Target))); why != "" {
			x.Warn("a detached disk does not return", "service", svc.FullName(), "disk", d.Target, "reason", why)
			continue
		}
		whole, attempts = whole.WithDrive(d.Target), append(attempts, record.WithDrive(d.Target))
	}
	if len(attempts) > 1 {
		attempts = append([]vmrecord.Record{whole}, attempts...)
	}
	return attempts
}

// startWithoutMissing starts a VM, if necessary without the CD images and hot-plugged disks that no node has. It returns the
// record of the last attempt.
func (x *Executor) startWithoutMissing(ctx context.Context, svc conf.Service, a rgmanager.Start, record vmrecord.Record) (vmrecord.Record, error) {
	err := x.launch(ctx, svc, record)
	if a.MayEject && errors.Is(err, cluster.ErrHasMedium) {
		if deleted := x.deletedMedia(ctx, a); len(deleted) > len(record.Ejected) {
			record = record.Without(deleted)
			err = x.launch(ctx, svc, record)
		}
	}
	return record, err
}

func (x *Executor) launch(ctx context.Context, svc conf.Service, record vmrecord.Record) error {
	return x.withDisplay(ctx, svc.FullName(), func(ctx context.Context) error { return x.Hypervisor.StartFrom(ctx, svc, record) })
}

// withDisplay repeats a start or migration with other displays while it fails because of them.
func (x *Executor) withDisplay(ctx context.Context, service string, attempt func(context.Context) error) error {
	orders := cluster.OrdersOf(ctx)
	err := attempt(ctx)
	for errors.Is(err, cluster.ErrDisplay) && orders.Display < cluster.LocalDisplay {
		orders.Display++
		err = attempt(cluster.WithOrders(ctx, orders))
		if err == nil && x.guard != nil {
			x.guard.noteDisplay(ctx, service, orders.Display)
		}
	}
	return err
}

// deletedMedia returns the CD images and hot-plugged disks that a VM may start without, and that this node finds to be deleted. It is called
// after a failed start, so that libvirt's hooks and storage pools have had their chance.
func (x *Executor) deletedMedia(ctx context.Context, a rgmanager.Start) (images []string) {
	for _, p := range x.Health.CheckNow(ctx, a.Service, cluster.NodeIDs{a.On}, "")[a.On].Problems {
		if p.Need.Kind == cluster.NeedMedium && p.Affects(a.Service) {
			images = append(images, p.Need.Name)
		}
	}
	return images
}
