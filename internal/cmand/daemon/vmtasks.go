package daemon

import (
	"cmp"
	"context"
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
	// sendBytes is the size in bytes at which no further record is added to a message.
	sendBytes = 256 << 10
)

func (x *Executor) keeper(c *conf.Config) vmrecord.Keeper {
	k := vmrecord.Keeper{Host: x.Hypervisor, Store: x.Records, Conf: c, Legacy: x.Kept, Warn: x.Warn}
	if x.guard != nil {
		k.Ignores = x.guard.noteOwnDefinition
	}
	return k
}

func (x *Executor) refreshRecord(ctx context.Context, a local.RefreshRecord, t *local.Task) rgmanager.Event {
	ctx, cancel := context.WithTimeoutCause(ctx, refreshTime, fmt.Errorf("libvirt or the disk did not respond within %v", refreshTime))
	defer cancel()
	result, err := wait.Call(cluster.WithOrders(ctx, cluster.Orders{Thorough: a.Thorough}), func(ctx context.Context) (r local.Refreshed, err error) {
		var change *vmrecord.Change
		if change, r.Next, r.Err = x.keeper(t.Conf).Refresh(ctx, *t.Conf.Service(a.Service), a.Role); change != nil {
			r.Change, err = x.proposal(*change, t.Recipients)
		}
		if a.Role.Unwatched && a.Role.Holder {
			_, found, lookupErr := x.Hypervisor.VM(ctx, t.Conf.Service(a.Service).Name)
			r.Change.Undefined = !found && lookupErr == nil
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
