package vmrecord

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// Change is a proposal for the next generation of a record.
type Change struct {
	Payload  []byte
	Modified int64
	Running  bool // the VM runs on this node
	Edit     bool // the change to a stopped VM comes from a node other than the holder
	Partial  bool // the payload contains state that this node's libvirt does not have
	// OnlyMoved is set if the record differs from its predecessor only in node-specific fields.
	OnlyMoved bool
}

// NextRefresh specifies when a node must next call Keeper.Refresh, which compares its libvirt state with the
// record. Change notifications trigger further calls.
type NextRefresh int

const (
	Never      NextRefresh = iota // the node has no state of the VM
	InNextRole                    // when the node's RecordRole changes, because the new role may require an action
	Soon                          // after a short delay, because the domain or its storage was unreadable or in transition, or the newest record had not arrived
	// BeforeFirstRun is InNextRole for a node whose UEFI variables or TPM the first start of the VM needs.
	BeforeFirstRun
)

// Refresh compares the VM's state in this node's libvirt with the record. Depending on the node's role,
// Refresh encodes that state as the next generation or removes an outdated local copy. The result is the
// change to propose to the cluster, or nil. A change can be returned together with ErrIncomplete.
func (k Keeper) Refresh(ctx context.Context, svc conf.Service, role cluster.RecordRole) (change *Change, next NextRefresh, err error) {
	base := k.newest(&svc)
	stored := base.Record
	limited, cancel := context.WithTimeout(ctx, fileTime)
	base.Record, _ = k.forFile(limited, svc, base) // ignore the error here; a start reports it
	cancel()
	if (base.Version.IsZero() || base.File.Other) && role.SoleOwner {
		if r, former, _ := k.inherited(ctx, svc, base.Version); former != "" {
			base.Record = r
		}
	}
	local, err := k.read(ctx, svc, base.Record)
	if err != nil || local.InTransition {
		return nil, Soon, err
	}
	awaitsResume := local.Saved != 0 && !base.HasRun()
	if awaitsResume { // the VM ran here until the save, so older definitions on other nodes must not win
		local.Modified = max(local.Modified, local.Saved)
	}
	name, located := svc.FullName(), true
	k.notePivots(svc, local, stored)
	if movedOn := !role.Holder && !local.Running; movedOn {
		if local.Exists {
			k.noteUnseenPivots(svc, local)
		}
		if base.Version == role.Version {
			k.Store.dropRecorded(name, stored)
		}
	}
	wentBack := !local.Running && !role.OnlySource && k.Store.lost(name, role.Version) && !k.isInstalled(svc, local, role.Version)
	completed, addsFirmware := stored.withFirmwareOf(local)
	switch {
	case role.Holder && !wentBack && (local.Exists || !base.Version.IsZero()), role.SoleOwner && local.Running:
		located = k.learnStorage(ctx, svc, &local) && !local.awaitsWrites() && !local.Unexamined
		change, err = k.capture(ctx, svc, role, local, base, stored)
		if role.Version.Holder == k.Store.local {
			k.Store.extendBasis(ctx, name, generationOf(role.Version))
		}
	case local.Running, base.Version.Compare(role.Version) < 0:
		// Do nothing: the cluster does not know yet that the VM runs only here, or this node lacks the newest
		// generation.
	case role.Editable && k.edited(svc, local, base):
		k.learnDevices(ctx, svc, &local.Record)
		change, err = k.captureEdit(svc, local, base)
	case role.Editable && addsFirmware:
		change, err = base.amended(completed)
	case role.Disabled && role.Editable && (role.HolderAbsent || wentBack) && stored.hasTemporaryDisks():
		change, err = base.amended(stored.withoutTemporaryDisks())
	case role.Offered && !base.Version.IsZero():
		err = k.offer(ctx, svc, local, base)
	case awaitsResume: // removing the domain would delete its saved memory
	case role.Quiet && !base.Version.IsZero() && !k.Store.holds(name, base.Version):
		err = k.removeLeftovers(ctx, svc, local, base.Record)
	}
	if change != nil && !change.Partial {
		k.Store.extendBasis(ctx, name, generation{Hash(change.Payload), change.Modified})
	}
	switch {
	case base.Version.Compare(role.Version) < 0, !located:
		next = Soon
	case stored.needsFirmwareOf(local):
		next = BeforeFirstRun
	case local.Exists || role.Offered || stored.hasTemporaryDisks():
		next = InNextRole
	}
	return change, next, err
}

// amended returns the change from a generation to a record that no node's libvirt has as a whole.
func (c Copy) amended(r Record) (*Change, error) {
	payload, err := r.Encode()
	if err != nil {
		return nil, err
	}
	return &Change{Payload: payload, Modified: c.Version.Modified + 1, Edit: true, Partial: true}, nil
}

// capture builds the next generation from libvirt's state on the node that runs the VM or ran it last. It
// returns a nil Change if there is nothing to propose. `stored` is the record as it is in the store, and
// `base` is that record adapted to this node's XML file.
func (k Keeper) capture(ctx context.Context, svc conf.Service, role cluster.RecordRole, local Local, base Copy, stored Record) (*Change, error) {
	arrived := role.Version.Holder != k.Store.local
	incomplete := !base.Empty() || local.Transient && !base.Transient
	if arrived && local.Exists && domxml.SameUUID(local.UUID, base.UUID) && incomplete {
		err := k.Host.CompleteArrival(ctx, svc, base.Record)
		if base.Storage = local.Storage; err == nil {
			local, err = k.read(ctx, svc, base.Record)
		}
		if err != nil || local.InTransition {
			return nil, err
		}
	}
	r := local.Record
	if domxml.SameUUID(r.UUID, base.UUID) {
		r.NVRAM, r.TPM = orRecorded(r.NVRAM, base.variablesFor(r.Definition)), orRecorded(r.TPM, base.TPM)
	}
	outdatedBase := base.Version.Compare(role.Version) < 0
	var unreadable error
	if r.Unreadable = local.Unreadable != nil; r.Unreadable {
		switch neverRead := r.NVRAM != nil && !r.NVRAM.Exists() || r.TPM != nil && !r.TPM.Exists(); {
		case outdatedBase:
			// This node lacks the newest generation, perhaps because its record store is on the same failing
			// disk. Do not propose a change that is based on an older one.
			return nil, local.Unreadable
		case neverRead:
			return nil, fmt.Errorf("%w: %w", ErrUnrecordable, local.Unreadable)
		}
		unreadable = fmt.Errorf("%w; %w", local.Unreadable, ErrIncomplete)
	}
	if role.Disabled && !local.Running {
		r = r.withoutTemporaryDisks()
	}
	payload, err := r.Encode()
	if err != nil {
		return nil, err
	}
	firstRun := local.Running && role.Version.Term == 0
	unchanged := Hash(payload) == role.Version.Hash && base.Version == role.Version
	if unchanged && !arrived && !firstRun || outdatedBase && !local.Exists {
		return nil, unreadable
	}
	respelled := !unchanged && r.sameExceptLibvirt(stored)
	onlyMoved := base.Version == role.Version && (respelled || arrived && r.sameExceptNode(stored))
	return &Change{Payload: payload, Modified: max(local.Modified, role.Version.Modified), Running: local.Running, OnlyMoved: onlyMoved}, unreadable
}

func (r Record) sameExceptNode(other Record) bool {
	return r.withoutNode().sameExceptLibvirt(other.withoutNode())
}

func (r Record) sameExceptLibvirt(other Record) bool {
	r.Libvirt = other.Libvirt
	a, errA := r.Encode()
	b, errB := other.Encode()
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// withoutNode returns the record without the fields that depend on the node that runs the VM.
func (r Record) withoutNode() Record {
	r = r.withoutIdentity()
	for _, s := range []*State{r.NVRAM, r.TPM} {
		if s != nil {
			s.Modified = 0
		}
	}
	r.File.Node, r.Chains.QEMU, r.Storage = 0, 0, r.Storage.withoutHosts()
	return r
}

func (r Record) hasTemporaryDisks() bool {
	return slices.ContainsFunc(r.Disks, Disk.temporary) || slices.ContainsFunc(r.Drives, Drive.changed)
}

func (r Record) withoutTemporaryDisks() Record {
	r.Disks = slices.DeleteFunc(slices.Clone(r.Disks), Disk.temporary)
	r.Drives = slices.DeleteFunc(slices.Clone(r.Drives), Drive.changed)
	return r
}

// edited reports whether an administrator has defined or edited the VM on this node since the record was
// made.
func (k Keeper) edited(svc conf.Service, local Local, base Copy) bool {
	if base.Version.IsZero() {
		return true
	}
	if !local.Exists || local.Modified <= base.Version.Modified || local.containedIn(base.Record) {
		return false
	}
	if installed, ok := k.installed(svc); ok && installed.Definition == local.Definition {
		return false
	}
	// If the edit is already archived, it was made while the VM ran elsewhere. It was ignored then, and must
	// not take effect later.
	_, ignoredAs, err := k.Store.localCopy(svc.FullName(), local)
	return err == nil && ignoredAs == ""
}

// captureEdit builds the next generation from this node's definition of a stopped VM. The UEFI variables and
// TPM state come from this node or from `base`, whichever is newer. captureEdit also builds the VM's first
// record.
func (k Keeper) captureEdit(svc conf.Service, local Local, base Copy) (*Change, error) {
	if local.Unreadable != nil {
		return nil, local.Unreadable
	}
	r, partial := local.Record, false
	if definition, modified := k.Legacy(&svc); definition != "" && modified >= local.Modified {
		partial, r.Definition = definition != r.Definition, definition
	}
	if r.Definition == "" {
		return nil, nil
	}
	if domxml.SameUUID(r.UUID, base.UUID) {
		r.NVRAM, r.TPM, r.Disks = newerState(r.NVRAM, base.variablesFor(r.Definition)), newerState(r.TPM, base.TPM), base.Disks
		if r.Empty() && !base.Empty() {
			partial, r.Metadata = true, base.Metadata
		}
	}
	payload, err := r.Encode()
	if err != nil {
		return nil, err
	}
	partial = partial || r.NVRAM != local.NVRAM || r.TPM != local.TPM
	return &Change{Payload: payload, Modified: local.Modified, Edit: true, Partial: partial}, nil
}
