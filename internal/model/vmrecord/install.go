package vmrecord

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// Prepare writes the state from a VM's record to this node's libvirt, and returns the record to start the VM
// with. `newest` is the newest version in the cluster; Prepare fails if this node's stored version is older.
// If `newest` is zero, the cluster does not replicate a record of this VM. The start then uses the given
// definition, and a stored record supplies UEFI variables and TPM state only if they are newer than this node's.
func (k Keeper) Prepare(ctx context.Context, svc conf.Service, newest cluster.RecordVersion, definition string) (Record, error) {
	name, c := svc.FullName(), k.newest(&svc)
	if why := k.Unwatched[name]; why != "" {
		return Record{}, fmt.Errorf("the VM record is stale: %s; to start the VM without that node, "+
			"make sure that it has no new snapshot, disable it and run 'cmand record restore %s current'", why, name)
	}
	if c.Version.Compare(newest) < 0 {
		return Record{}, fmt.Errorf("this node lacks generation %d of the VM record (%s); start a node that has it, "+
			"or accept an older copy with 'cmand record restore %s ID'", newest.Generation, k.Store.files.Path(name, Current), name)
	}
	inherited, former, err := k.inherited(ctx, svc, c.Version)
	switch {
	case err != nil:
		return Record{}, err
	case k.Unwatched[former] != "":
		return Record{}, fmt.Errorf("the VM record of its former name is stale: %s; to start the VM without that node, "+
			"add it as %s and run 'cmand record restore %[2]s current'", k.Unwatched[former], former)
	case former != "":
		// Warn only once, because a failing start is retried.
		if _, repeated := k.Store.renames.LoadOrStore([2]string{former, name}, true); !repeated {
			k.Warn("the VM was renamed; starting it with the state recorded under its former name", "service", name, "former", former)
		}
		c.Record = inherited
	case c.Version.IsZero():
		return Record{Definition: definition}, nil
	default:
		if c.Record, err = k.forFile(ctx, svc, c); err != nil {
			return Record{}, err
		}
	}
	r := c.Record
	local, err := k.Host.ReadState(ctx, svc, r)
	// A domain that libvirt is still starting or migrating can vanish before this start, and the VM would then
	// run without the recorded state.
	if local.InTransition {
		return r, errors.New("libvirt is still starting the VM or receiving a migration of it")
	}
	if err != nil || local.Running {
		return r, err
	}
	if r.File.Other {
		file, err := k.Host.DefinitionFile(ctx, svc)
		if err != nil {
			return Record{}, err
		}
		disks, former := Record{Disks: local.Disks, File: r.File}.guarding(file.Text)
		return Record{Disks: disks, File: FileState{Former: former}, Storage: r.Storage}, k.prepareOther(ctx, svc, local, r)
	}
	if newest.IsZero() && former == "" {
		r.Definition, r.NVRAM, r.TPM, r.Metadata = definition, newerState(local.NVRAM, r.NVRAM), newerState(local.TPM, r.TPM), local.Metadata
	} else if local, err = k.removeConflicts(ctx, svc, local, r); err != nil {
		return r, err
	}
	if err := k.checkNotRenamed(svc, local, c); err != nil {
		return r, err
	}
	if local.Exists && r.UUID != "" && !domxml.SameUUID(local.UUID, r.UUID) {
		return r, nil // An unrelated VM has this name. The start itself reports the conflict.
	}
	if id, isNew, err := k.preserve(svc, local, r); err != nil {
		return r, err
	} else if id != "" {
		if isNew && local.Exists {
			k.noteOwnDefinition(svc, local, r, id)
		}
		k.Warn("replacing this node's copy of the VM with the cluster's record; 'cmand record restore' can bring the copy back", "service", name, "copy", id)
	}
	if !r.NVRAM.Exists() && k.variablesOfOther(svc, local, r.UUID) {
		if err := k.Host.RemoveState(ctx, svc, []*State{local.NVRAM}); err != nil {
			return r, err
		}
	}
	if r.Unreadable {
		k.Warn("starting the VM with the last UEFI variables and TPM state that its former node could read; later changes are lost", "service", name)
	}
	return r, k.Host.InstallState(ctx, svc, r)
}

// prepareOther prepares a start from an XML file that describes a different VM than record r. r is
// archived when the new VM's first record replaces it.
func (k Keeper) prepareOther(ctx context.Context, svc conf.Service, local Local, r Record) error {
	k.Warn("the XML file describes another VM than the record, so the VM starts without the recorded disks, UEFI variables, TPM and snapshots; "+
		"if it is the same VM, put the recorded UUID into the file and run 'cmand record restore'", "service", svc.FullName(), "uuid", r.UUID)
	if local.Exists && !domxml.SameUUID(local.UUID, r.UUID) {
		return nil
	}
	if _, _, err := k.preserve(svc, local, r.withoutIdentity()); err != nil {
		return err
	}
	var states []*State
	if local.NVRAM.Exists() && k.Store.otherName(svc.FullName(), fingerprint{UUID: r.UUID}, cluster.RecordVersion{}) == "" {
		// The default NVRAM path depends only on the VM's name, so the new VM would otherwise inherit the old
		// VM's UEFI variables.
		states = append(states, local.NVRAM)
	}
	return k.Host.RemoveState(ctx, svc, states)
}

// variablesOfOther reports whether the local UEFI variables belong to an earlier VM with the same name. It
// reports true only if that VM has an archived record and has not been renamed.
func (k Keeper) variablesOfOther(svc conf.Service, local Local, uuid string) bool {
	if !local.NVRAM.Exists() {
		return false
	}
	// Ignore the error: if a copy is unreadable, the only effect is that the variables file is not removed.
	copies, _ := Copies(k.Store.files, svc.FullName())
	return slices.ContainsFunc(copies, func(c Copy) bool {
		renamed := k.Store.otherName(svc.FullName(), fingerprint{UUID: c.UUID}, cluster.RecordVersion{}) != ""
		return !c.Version.IsZero() && !domxml.SameUUID(c.UUID, uuid) && !renamed && local.NVRAM.SameContent(c.NVRAM)
	})
}

// ExplainStart extends err, the error of a failed start, with advice on how to start without a disk that the
// record has and the definition lacks.
func (r Record) ExplainStart(service string, err error) error {
	if i := slices.IndexFunc(r.Disks, func(d Disk) bool { return d.XML != "" && slices.Contains(r.File.Former, d.Outdated) }); i >= 0 {
		return fmt.Errorf("%w; %s; to return to that image, disable the VM and run '%s'", err, r.Disks[i].Difference(), ForgetCommand(service))
	}
	i := slices.IndexFunc(r.Disks, Disk.temporary)
	if i < 0 {
		return err
	}
	return fmt.Errorf("%w; %s; to start without it, run 'clusvcadm -d %s' or 'cmand record restore --forget-disks %[3]s current', and enable the VM",
		err, r.Disks[i].Difference(), service)
}

// NoteInstalled records that cmand, not an administrator, has put a generation into libvirt without running the VM, as
// a failed start does.
func (k Keeper) NoteInstalled(svc conf.Service, r Record, version cluster.RecordVersion) error {
	payload, err := r.Encode()
	if err != nil || r.UUID == "" {
		return err
	}
	version = cluster.RecordVersion{Term: version.Term, Generation: version.Generation, Hash: Hash(payload)}
	return writeRecord(k.Store.files, svc.FullName(), installedFile, Encoded{Version: version, Payload: payload})
}

// installed returns the last version of the record whose state was in this node's libvirt (this node was its
// holder), or which this node tried to start. It reports false once cmand has removed that state from libvirt.
func (k Keeper) installed(svc conf.Service) (Record, bool) {
	if c, err := Read(k.Store.files, svc.FullName(), Current); err == nil && k.Store.holds(svc.FullName(), c.Version) {
		return c.Record, true // The stored generation names this node as holder, so no later one has replaced it.
	}
	c, err := Read(k.Store.files, svc.FullName(), installedFile)
	return c.Record, err == nil
}

// preserve archives the VM's state in this node's libvirt and returns the archive's ID. If the newest or the
// last installed record already contains that state, it archives nothing and the ID is empty.
func (k Keeper) preserve(svc conf.Service, local Local, newest Record) (id string, isNew bool, err error) {
	if local.containedIn(newest) {
		return "", false, nil
	}
	if installed, ok := k.installed(svc); ok && local.containedIn(installed.withoutIdentity()) {
		return "", false, nil
	}
	if id, isNew, err = k.Store.keepLocal(svc.FullName(), local); err != nil {
		return "", false, fmt.Errorf("cannot save this node's copy of the VM before replacing it: %w", err)
	}
	return id, isNew, nil
}

// withoutIdentity returns r with State.Identity (inode number and birth time) cleared, so that its UEFI and
// TPM files are compared by content only.
func (r Record) withoutIdentity() Record {
	for _, s := range []**State{&r.NVRAM, &r.TPM} {
		if *s != nil {
			anonymous := **s
			anonymous.Identity, *s = "", &anonymous
		}
	}
	return r
}

// removeLeftovers runs on a node that is not the holder, the node whose libvirt has the VM's newest state. It
// removes the VM state that cmand left in this node's libvirt, so that nobody edits or starts an outdated copy.
// A copy that an administrator created is archived, because an incoming migration would overwrite that copy.
func (k Keeper) removeLeftovers(ctx context.Context, svc conf.Service, local Local, newest Record) error {
	if _, err := k.Store.Flush(svc.FullName()); err != nil {
		return err
	}
	local, err := k.removeConflicts(ctx, svc, local, newest)
	if err != nil {
		return err
	}
	installed, wasHolder := k.installed(svc)
	if wasHolder && (!local.Exists || local.Definition == installed.Definition) {
		if err := k.remove(ctx, svc, local, newest); err != nil {
			return err
		}
		if err := k.Store.files.Remove(svc.FullName(), installedFile); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	id, isNew, err := k.preserve(svc, local, newest)
	if isNew {
		k.noteOwnDefinition(svc, local, newest, id)
	}
	return err
}

// noteOwnDefinition reports a copy that was just preserved, if its definition is not the record's.
func (k Keeper) noteOwnDefinition(svc conf.Service, local Local, newest Record, id string) {
	if fromFile := newest.File.Named != nil; fromFile || local.Definition == newest.Definition {
		return
	}
	k.Warn("ignoring this node's definition of the VM, which differs from the cluster's record; edit a VM on the node that runs it", "service", svc.FullName(), "copy", id)
	if k.Ignores != nil && local.Exists {
		k.Ignores(svc.FullName(), id)
	}
}

// removeConflicts removes domains that prevent libvirt from defining the VM: the same VM under
// its former name, a former VM with the same name, and a copy that a tool has defined with a new UUID.
// It returns the remaining local state.
func (k Keeper) removeConflicts(ctx context.Context, svc conf.Service, local Local, newest Record) (Local, error) {
	former := svc
	if former.Name = local.OtherName; former.Name != "" && k.Conf.Service(former.FullName()) == nil && k.Definition(&former) != "" {
		vm := *svc.VM
		// cluster.conf does not refer to the XML file of the former name, so do not search for it.
		vm.Path, former.VM = "", &vm
		renamed, err := k.Host.ReadState(ctx, former, Record{})
		if err == nil && renamed.Exists && !renamed.Running {
			local.OtherName, err = "", k.remove(ctx, former, renamed, newest)
		}
		if err != nil {
			return local, err
		}
	}
	if !local.Exists || domxml.SameUUID(local.UUID, newest.UUID) {
		return local, nil
	}
	// Ignore the error: if a copy is unreadable, the only effect is that the domain is not removed.
	copies, _ := Copies(k.Store.files, svc.FullName())
	wasRecorded := slices.ContainsFunc(copies, func(c Copy) bool { return !c.Version.IsZero() && domxml.SameUUID(c.UUID, local.UUID) })
	domain, err := domxml.Open(local.Definition)
	recreated := err == nil && newest.File.Named == nil && newest.bootsFromOwnImage(domain)
	if !wasRecorded && !recreated {
		return local, nil
	}
	if err := k.remove(ctx, svc, local, newest); err != nil {
		return local, err
	}
	return k.Host.ReadState(ctx, svc, newest)
}

// remove archives the VM's state in this node's libvirt if necessary, and deletes it. The UEFI and TPM files
// may be on shared storage, so they are deleted only if they are known not to be the files in the newest record.
func (k Keeper) remove(ctx context.Context, svc conf.Service, local Local, newest Record) error {
	if _, _, err := k.preserve(svc, local, newest); err != nil {
		return err
	}
	var private []*State
	for _, s := range []struct{ local, recorded *State }{{local.NVRAM, newest.NVRAM}, {local.TPM, newest.TPM}} {
		if !s.local.Exists() || !s.recorded.Exists() {
			continue
		}
		if s.recorded.Identity != "" && s.local.Identity != s.recorded.Identity {
			private = append(private, s.local)
		}
	}
	return k.Host.RemoveState(ctx, svc, private)
}
