package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/rgmanager"
	"fangnetz/internal/socket"
	"fangnetz/internal/vmrecord"
	"fangnetz/internal/wire"
)

const (
	// syncTime limits clusvcadm --sync.
	syncTime = 60 * time.Second
	// syncPoll is the interval at which it reads the local replica.
	syncPoll = 20 * time.Millisecond
)

// recordSync asks a member to multicast its changes to a VM, and then to answer.
type recordSync struct {
	question
	Service string
}

// openRecords opens the record store and connects it to the executor and to self.
func (d *Daemon) openRecords(self *Self) {
	store, err := vmrecord.Open(vmrecord.InStateDir(d.o.StateDir, d.o.Disk), d.local)
	if err != nil {
		d.log.Error("cannot read some VM records; requesting them from other nodes", "err", err)
	}
	keys := vmrecord.NewKeyPair()
	d.executor.Records, d.executor.Cipher, d.executor.RecordStored = store, keys, d.recordStored
	self.Records, self.RecordKey, self.Definitions = store.Versions(), keys.PublicKey(), d.definitions.services()
}

// recordStored runs off the loop after a generation has been written.
func (d *Daemon) recordStored(service string) {
	d.definitions.remove(service)
	stored, _ := d.executor.Records.Newest(service) // a start reports an unreadable record
	requirements := vmrecord.Hash(fmt.Append(nil, stored.Definition, stored.Disks))
	if before, _ := d.checkedRecords.Swap(service, requirements); before != requirements { // not at every TPM write
		d.RecheckVM(service)
	}
}

// awaitRecord waits for the record that a task needs.
func (d *Daemon) awaitRecord(ctx context.Context, t *Task) {
	if service, version := t.NeedsRecord(); !version.IsZero() {
		ctx, cancel := context.WithTimeout(ctx, RecordWait)
		defer cancel()
		d.executor.Records.Await(ctx, service, version)
	}
}

// recordRefusal returns why the record of a service cannot be used now. It runs on the loop.
func (d *Daemon) recordRefusal(service string) wire.Answer {
	switch m, svc := d.replica.Manager(), d.conf().Service(service); {
	case svc == nil:
		return wire.Answer{Result: cluster.NoService}
	case svc.VM == nil:
		return wire.Answer{Result: cluster.InvalidOperation, Problem: service + " is not a VM"}
	case m == nil || !m.Quorate:
		return wire.Answer{Result: cluster.NoQuorum}
	}
	return wire.Answer{}
}

// SyncRecord returns when all members have stored the state that a VM had at the time of the call.
func (d *Daemon) SyncRecord(ctx context.Context, service string) (wire.Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, syncTime, fmt.Errorf("timed out after %v", syncTime))
	defer cancel()
	var refusal wire.Answer
	var sources cluster.NodeIDs
	var c *conf.Config
	if !d.query(ctx, func() {
		if c, refusal = d.conf(), d.recordRefusal(service); refusal.Result == cluster.Success {
			sources, refusal = d.recordSources(service)
		}
	}) {
		return wire.Answer{}, errStopping
	}
	if refusal.Result != cluster.Success {
		return refusal, nil
	}
	for _, id := range sources {
		if a := d.askMember(ctx, id, syncTime, func(q *question) aside { return aside{Sync: &recordSync{*q, service}} }); a.Problem != "" {
			return wire.Answer{Result: cluster.Failure, Problem: c.NodeName(id) + ": " + a.Problem}, nil
		}
	}
	return d.awaitStored(ctx, service, c)
}

// recordSources returns the nodes on which a VM can have changed. It runs on the loop.
func (d *Daemon) recordSources(service string) (cluster.NodeIDs, wire.Answer) {
	m, members := d.replica.Manager(), d.replica.Members()
	sources := m.MayRunOn(service)
	for _, id := range sources {
		if !members.Has(id) {
			return nil, wire.Answer{Result: cluster.TryAgain, Problem: "the VM may be running on " + d.conf().NodeName(id) + ", which is unreachable"}
		}
	}
	if len(sources) > 0 {
		return sources, wire.Answer{}
	}
	if status := m.RecordStatus(service); status != nil && members.Has(status.Holder) {
		return cluster.NodeIDs{d.local}.With(status.Holder), wire.Answer{}
	}
	return members, wire.Answer{}
}

// awaitStored waits until every member has stored the current generation or a later one.
func (d *Daemon) awaitStored(ctx context.Context, service string, c *conf.Config) (wire.Answer, error) {
	var behind []string
	for {
		var refusal wire.Answer
		var status *cluster.RecordStatus
		inStep := false
		if !d.query(context.WithoutCancel(ctx), func() {
			if inStep, refusal = d.replica.InStep(), d.recordRefusal(service); refusal.Result == cluster.Success {
				status = d.replica.Manager().RecordStatus(service)
			}
		}) {
			return wire.Answer{}, errStopping
		}
		switch {
		case refusal.Result != cluster.Success:
			return refusal, nil
		case !inStep:
		case status == nil:
			return wire.Answer{Result: cluster.Failure, Problem: "there is no record, because no node's libvirt knows the VM"}, nil
		case status.Problem != "":
			return wire.Answer{Result: cluster.Failure, Problem: status.Problem}, nil
		case status.Current():
			return wire.Answer{Owner: status.Holder}, nil
		default:
			behind = nil
			for _, id := range status.Behind {
				behind = append(behind, c.NodeName(id))
			}
		}
		select {
		case <-time.After(syncPoll):
		case <-ctx.Done():
			return wire.Answer{Result: cluster.TryAgain, Problem: fmt.Sprintf("%v: the record is not stored on %s; see the log there", context.Cause(ctx), strings.Join(behind, ", "))}, nil
		}
	}
}

// answerSync refreshes a record for SyncRecord. The answer is sent like an event, so that it
// cannot overtake the change.
func (c *Core) answerSync(q recordSync) {
	c.afterRefresh([]string{q.Service}, func(failed map[string]error) {
		a := answer{ID: q.ID}
		if _, ok := c.recordRole(q.Service); !ok {
			a.Problem = "the cluster membership is changing; try again"
		} else if err := failed[q.Service]; err != nil {
			a.Problem = c.Conf().Secrets.Redact(err.Error())
		}
		c.sendInOrder(aside{Answer: &a})
	})
}

// RestoreRecord makes a copy from this node's store the newest record of a stopped VM.
func (d *Daemon) RestoreRecord(ctx context.Context, req wire.RestoreRecord) (wire.Answer, error) {
	by := socket.Caller(ctx)
	var refusal wire.Answer
	var c *conf.Config
	var recipients [][]byte
	if !d.query(ctx, func() {
		if refusal = d.recordRefusal(req.Service); refusal.Result == cluster.Success {
			c, recipients = d.conf(), d.replica.Manager().RecordRecipients()
		}
	}) {
		return wire.Answer{}, errStopping
	}
	if refusal.Result != cluster.Success {
		return refusal, nil
	}
	payload, err := d.executor.keeper(c).Restore(c.Service(req.Service), req.Copy, req.ForgetDisks)
	change, sealErr := d.executor.proposal(vmrecord.Change{Payload: payload, Modified: now(), Partial: true}, recipients)
	if err = errors.Join(err, sealErr); err != nil {
		return wire.Answer{Result: cluster.Failure, Problem: err.Error()}, nil
	}
	change.Node, change.Service = d.local, req.Service
	r, err := d.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.RecordRestored{ID: id, By: d.userAtNode(by), Copy: req.Copy, Change: change}
	})
	return wire.Answer{Result: r.Result, Problem: r.Problem}, err
}

// relocationRefusal returns why a running VM must not be stopped for a relocation: its state
// could not follow it. It runs on the loop.
func (d *Daemon) relocationRefusal(service string) string {
	m := d.replica.Manager()
	if m == nil || len(m.MayRunOn(service)) == 0 {
		return ""
	}
	if status := m.RecordStatus(service); status != nil {
		return status.Problem
	}
	return ""
}
