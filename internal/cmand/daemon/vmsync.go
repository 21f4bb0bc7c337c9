package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

const (
	// syncTime is the timeout of clusvcadm --sync.
	syncTime = 60 * time.Second
	// syncPoll is the interval at which the daemon checks, for clusvcadm --sync, whether all members have
	// stored the VM's record.
	syncPoll = 20 * time.Millisecond
)

// recordSync asks a member to reread a VM's state from libvirt, multicast any change, and then answer.
// Package local decodes it, so both packages must agree on the JSON.
type recordSync struct {
	question
	Service string
}

// recordSyncer connects this node's store of VM records (the replicated definition, UEFI variables and TPM
// state of each VM) with the executor and the API clients.
type recordSyncer struct {
	*link
	executor    *Executor
	definitions *definitions
	redefined   func(service string) // called when a VM's definition or disks have changed
	leftOut     sync.Map             // by service: the LeftOut of its record
	checked     sync.Map             // by service, a hash of the definition and disks at the last call of `redefined`
}

// openRecords opens the record store and hands it to the executor. It also fills in the fields of o.Self that
// describe this node's stored records and its public key.
func (s *recordSyncer) openRecords(o *Options) {
	store, err := vmrecord.Open(vmrecord.InStateDir(o.StateDir, o.Disk), s.self)
	if err != nil {
		s.log.Error("cannot read some VM records; requesting them from other nodes", "err", err)
	}
	keys := vmrecord.NewKeyPair()
	s.executor.Records, s.executor.Cipher, s.executor.RecordStored = store, keys, s.recordStored
	o.Self.Records, o.Self.RecordKey, o.Self.Definitions = store.Versions(), keys.PublicKey(), s.definitions.services()
	o.Self.Leftovers = store.Leftovers()
	for service := range o.Self.Records {
		stored, _ := store.Newest(service) // the start of the VM reports an unreadable record
		s.leftOut.Store(service, stored.LeftOut)
	}
}

// recordStored runs outside the event loop after a new version of a VM's record has been written to disk.
func (s *recordSyncer) recordStored(service string) {
	s.definitions.remove(service)
	stored, _ := s.executor.Records.Newest(service) // the start of the VM reports an unreadable record
	s.leftOut.Store(service, stored.LeftOut)
	requirements := vmrecord.Hash(fmt.Append(nil, stored.Definition, stored.Disks, stored.File.Former, stored.Storage, stored.Libvirt,
		stored.Chains.Backing, stored.Chains.Overlays, stored.Chains.Foreign))
	// Repeat the VM's readiness check only if its definition, disks or devices have changed, and not after every
	// change to its TPM state.
	if before, _ := s.checked.Swap(service, requirements); before != requirements {
		s.redefined(service)
	}
}

// showLeftOut gives each VM that runs without a hot-plugged disk an incident, unless it has another.
func (s *recordSyncer) showLeftOut(services []cluster.Service) {
	for i := range services {
		svc := &services[i]
		if images, _ := s.leftOut.Load(svc.Name); images != nil && len(images.([]string)) > 0 && svc.State == cluster.Started && svc.Incident == nil {
			svc.Incident = &cluster.Incident{Kind: cluster.IncidentDegraded, Cause: fmt.Sprintf(
				"it was started without the hot-plugged disk %s, which no node had; attach that again, or accept its loss with 'virsh metadata %s %s --live --remove' on its node",
				s.conf().Secrets.Redact(cluster.Abbreviate(images.([]string))), cluster.ShellWord(strings.TrimPrefix(svc.Name, "vm:")), domxml.LeftOutURI)}
		}
	}
}

// awaitRecord waits up to RecordWait for this node to receive the version of a VM record that a task needs.
func (s *recordSyncer) awaitRecord(ctx context.Context, t *local.Task) {
	if service, version := t.NeedsRecord(); !version.IsZero() {
		ctx, cancel := context.WithTimeout(ctx, RecordWait)
		defer cancel()
		s.executor.Records.Await(ctx, service, version)
	}
}

// recordRefusal returns why the record of a service cannot be used now. It runs on the loop.
func (s *recordSyncer) recordRefusal(service string) wire.Answer {
	switch m, svc := s.core.Manager(), s.conf().Service(service); {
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
func (s *recordSyncer) SyncRecord(ctx context.Context, service string) (wire.Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, syncTime, fmt.Errorf("timed out after %v", syncTime))
	defer cancel()
	var refusal wire.Answer
	var sources cluster.NodeIDs
	var c *conf.Config
	if !s.query(ctx, func() {
		if c, refusal = s.conf(), s.recordRefusal(service); refusal.Result == cluster.Success {
			sources, refusal = s.recordSources(service)
		}
	}) {
		return wire.Answer{}, errStopping
	}
	if refusal.Result != cluster.Success {
		return refusal, nil
	}
	for _, id := range sources {
		if a := s.askMember(ctx, id, syncTime, func(q *question) unreplicated { return unreplicated{Sync: &recordSync{*q, service}} }); a.Problem != "" {
			return wire.Answer{Result: cluster.Failure, Problem: c.NodeName(id) + ": " + a.Problem}, nil
		}
	}
	return s.awaitStored(ctx, service, c)
}

// recordSources returns the nodes whose libvirt may have unrecorded changes to a VM. It runs on the loop.
func (s *recordSyncer) recordSources(service string) (cluster.NodeIDs, wire.Answer) {
	m, members := s.core.Manager(), s.core.Members()
	sources := m.MayRunOn(service)
	for _, id := range sources {
		if !members.Has(id) {
			return nil, wire.Answer{Result: cluster.TryAgain, Problem: "the VM may be running on " + s.conf().NodeName(id) + ", which is unreachable"}
		}
	}
	if len(sources) > 0 {
		return sources, wire.Answer{}
	}
	if status := m.RecordStatus(service); status != nil && members.Has(status.Holder) {
		return cluster.NodeIDs{s.self}.With(status.Holder), wire.Answer{}
	}
	return members, wire.Answer{}
}

// awaitStored waits until every member has stored the current version of a VM's record, or a later one. An added VM
// gets its first record only after the search has found its node.
func (s *recordSyncer) awaitStored(ctx context.Context, service string, c *conf.Config) (wire.Answer, error) {
	var behind []string
	for {
		var refusal wire.Answer
		var status *cluster.RecordStatus
		inStep, stamped, mayRun := false, false, false
		if !s.query(context.WithoutCancel(ctx), func() {
			if inStep, refusal = s.core.InStep(), s.recordRefusal(service); refusal.Result == cluster.Success {
				status, stamped = s.core.Manager().RecordStatus(service), s.core.Manager().EpochStampDurable()
				mayRun = slices.ContainsFunc(s.core.Manager().MayRunOn(service), s.core.Members().Has)
			}
		}) {
			return wire.Answer{}, errStopping
		}
		switch {
		case refusal.Result != cluster.Success:
			return refusal, nil
		case !inStep:
		case status == nil && mayRun:
			behind = []string{"the node that may run the VM"}
		case status == nil:
			return wire.Answer{Result: cluster.Failure, Problem: "there is no record, because no node's libvirt knows the VM"}, nil
		case status.Problem != "":
			return wire.Answer{Result: cluster.Failure, Problem: status.Problem}, nil
		case status.Current() && !stamped && c.QuorumDisk == nil:
			behind = []string{"the node that has left or is not yet fenced"}
		case status.Current() && !stamped:
			behind = []string{"the quorum disk"}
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

// RestoreRecord makes a copy from this node's store the newest record of a stopped VM.
func (s *recordSyncer) RestoreRecord(ctx context.Context, req wire.RestoreRecord) (wire.Answer, error) {
	return s.restore(ctx, req.Service, req.Copy, vmrecord.Forget{Disks: req.ForgetDisks, Storage: req.MovedDisks, CopiedDisks: req.KeepDisks})
}

func (s *recordSyncer) restore(ctx context.Context, service, id string, forget vmrecord.Forget) (wire.Answer, error) {
	by := server.Caller(ctx)
	var refusal wire.Answer
	var c *conf.Config
	var recipients [][]byte
	if !s.query(ctx, func() {
		if refusal = s.recordRefusal(service); refusal.Result == cluster.Success {
			c, recipients = s.conf(), s.core.Manager().RecordRecipients()
		}
	}) {
		return wire.Answer{}, errStopping
	}
	if refusal.Result != cluster.Success {
		return refusal, nil
	}
	payload, err := s.executor.keeper(c).Restore(ctx, c.Service(service), id, forget)
	change, sealErr := s.executor.proposal(vmrecord.Change{Payload: payload, Modified: now(), Partial: true}, recipients)
	if err = errors.Join(err, sealErr); err != nil {
		return wire.Answer{Result: cluster.Failure, Problem: err.Error()}, nil
	}
	change.Node, change.Service = s.self, service
	r, err := s.request(ctx, func(request string) rgmanager.Event {
		return rgmanager.RecordRestored{ID: request, By: s.userAtNode(by), Copy: id, Change: change}
	})
	return wire.Answer{Result: r.Result, Problem: r.Problem}, err
}

// Disks lists the disks in the record of a VM.
func (s *recordSyncer) Disks(ctx context.Context, service string) ([]cluster.VMDisk, error) {
	c, err := s.ActiveConfig(ctx)
	if err != nil {
		return nil, err
	}
	svc := c.Service(service)
	if svc == nil || svc.VM == nil {
		return nil, &wire.Refusal{Code: wire.Invalid, Message: "cluster.conf has no VM " + service}
	}
	return domxml.DisksOf(s.executor.keeper(c).Definition(svc)), nil
}

// relocationRefusal returns why a running VM must not be stopped for a relocation: its record could not be
// replicated, so the target would start it from outdated state. It runs on the loop.
func (s *recordSyncer) relocationRefusal(service string) string {
	m := s.core.Manager()
	if m == nil || len(m.MayRunOn(service)) == 0 {
		return ""
	}
	if status := m.RecordStatus(service); status != nil {
		return status.Problem
	}
	return ""
}
