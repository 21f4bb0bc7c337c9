package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

const (
	// RecordWait is how long a task waits for a VM record that this node has not received yet.
	RecordWait = 15 * time.Second
	// refreshTime is the timeout for rereading a VM's state from libvirt and the disk, which may hang.
	refreshTime = 10 * time.Second
	// installTime is the timeout for restoring a VM's state from its record before the VM starts.
	installTime = time.Minute
	// sendBytes is the size in bytes at which no further record is added to a message.
	sendBytes = 256 << 10
)

func (x *Executor) keeper(c *conf.Config) vmrecord.Keeper {
	return vmrecord.Keeper{Host: x.Hypervisor, Store: x.Records, Conf: c, Legacy: x.Kept, Warn: x.Warn}
}

func (x *Executor) refreshRecord(ctx context.Context, a local.RefreshRecord, t *local.Task) rgmanager.Event {
	ctx, cancel := context.WithTimeoutCause(ctx, refreshTime, fmt.Errorf("libvirt or the disk did not respond within %v", refreshTime))
	defer cancel()
	result, err := wait.Call(cluster.WithOrders(ctx, cluster.Orders{Thorough: a.Thorough}), func(ctx context.Context) (r local.Refreshed, err error) {
		var change *vmrecord.Change
		if change, r.Next, r.Err = x.keeper(t.Conf).Refresh(ctx, *t.Conf.Service(a.Service), a.Role); change != nil {
			r.Change, err = x.proposal(*change, t.Recipients)
		}
		return r, err
	})
	result.Err = cmp.Or(err, result.Err)
	return result
}

// proposal builds a RecordChanged event, with the payload encrypted for `recipients`. The caller sets the node
// and the service.
func (x *Executor) proposal(c vmrecord.Change, recipients [][]byte) (rgmanager.RecordChanged, error) {
	sealed, err := x.Cipher.Seal(c.Payload, recipients)
	if err != nil {
		return rgmanager.RecordChanged{}, err
	}
	return rgmanager.RecordChanged{Hash: vmrecord.Hash(c.Payload), Sealed: sealed, Modified: c.Modified, Running: c.Running, Edit: c.Edit, Partial: c.Partial, OnlyMoved: c.OnlyMoved}, nil
}

// storeRecords writes received VM records to disk, and reports which are stored and which are missing. It puts
// all of them in memory before the first write, because a VM's start may be waiting for one.
func (x *Executor) storeRecords(a rgmanager.StoreRecords) rgmanager.RecordsReported {
	report := rgmanager.RecordsReported{Stored: map[string]cluster.RecordVersion{}}
	var received []string
	for _, r := range a.Records {
		if err := x.receive(r); err == nil {
			received = append(received, r.Service)
		} else if !a.Resent {
			report.Missing = append(report.Missing, r.Service)
		}
	}
	for _, name := range received {
		version, err := x.Records.Flush(name)
		if x.Records.BeginsFailing(name, err) {
			x.Warn("cannot store the VM record; retrying at the next status check", "service", name, "err", err)
		} else if err == nil && !version.IsZero() {
			report.Stored[name] = version
			x.RecordStored(name)
		}
	}
	return report
}

func (x *Executor) receive(r rgmanager.RecordData) error {
	if x.Records.Has(r.Service, r.Version) {
		return nil
	}
	if own, _ := x.Records.Load(r.Service); own.Version.Hash == r.Version.Hash { // only the version is new
		return x.Records.Receive(r.Service, vmrecord.Encoded{Version: r.Version, Payload: own.Payload})
	}
	payload, err := x.Cipher.Open(r.Sealed)
	if err != nil {
		return err
	}
	return x.Records.Receive(r.Service, vmrecord.Encoded{Version: r.Version, Payload: payload})
}

func (x *Executor) sendRecords(a rgmanager.SendRecords, t *local.Task) rgmanager.RecordsReported {
	var report rgmanager.RecordsReported
	size := 0
	for _, name := range a.Services {
		e, err := x.Records.Load(name)
		var sealed []byte
		if err == nil {
			sealed, err = x.Cipher.Seal(e.Payload, t.Recipients)
		}
		if err != nil {
			x.Warn("cannot send the VM record", "service", name, "err", err)
		}
		if err != nil || e.Version.IsZero() {
			report.Missing = append(report.Missing, name)
			continue
		}
		report.Sent = append(report.Sent, rgmanager.RecordData{Service: name, Version: e.Version, Sealed: sealed})
		if size += len(sealed); size >= sendBytes {
			break
		}
	}
	return report
}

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
		record := x.keeper(c).StorageOnly(svc)
		record.Ejected = abandoned
		return x.Hypervisor.StartFrom(ctx, svc, record)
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
	if err := record.CheckEdits(a.Service); err != nil && a.Enables {
		return declined{notStarted{err}}
	}
	record = record.WithoutSlices()
	record.Ejected = abandoned
	err = x.Hypervisor.StartFrom(ctx, svc, record)
	if a.MayEject && errors.Is(err, cluster.ErrHasMedium) {
		if deleted := x.deletedMedia(ctx, a); len(deleted) > len(abandoned) {
			record.Ejected = deleted
			err = x.Hypervisor.StartFrom(ctx, svc, record)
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

// deletedMedia returns the CD images that a VM may start without, and that this node finds to be deleted. It is called
// after a failed start, so that libvirt's hooks and storage pools have had their chance.
func (x *Executor) deletedMedia(ctx context.Context, a rgmanager.Start) (images []string) {
	for _, p := range x.Health.CheckNow(ctx, a.Service, cluster.NodeIDs{a.On}, "")[a.On].Problems {
		if p.Need.Kind == cluster.NeedMedium && p.Affects(a.Service) {
			images = append(images, p.Need.Name)
		}
	}
	return images
}
