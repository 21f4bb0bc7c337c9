package vmrecord

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// Host is this node's libvirt (package hypervisor).
type Host interface {
	// ReadState returns what libvirt keeps for a VM. base is the newest record: it locates the
	// state files (UEFI variables and TPM state) of a domain that libvirt no longer knows, and supplies the
	// disks of a stopped VM.
	ReadState(ctx context.Context, svc conf.Service, base Record) (Local, error)
	// Locate returns the storage that holds an image, which is named as in Disk.Source. The result is zero if
	// the image does not exist. An error means that the storage did not respond.
	Locate(ctx context.Context, svc conf.Service, image string) (ImageStorage, error)
	// InstallState writes the state files of a stopped VM. The snapshots and checkpoints of r replace the
	// existing ones as soon as the domain exists.
	InstallState(ctx context.Context, svc conf.Service, r Record) error
	// DefinitionFile returns the VM's XML file, which the xmlfile or path attribute locates. The result is
	// zero if there is none.
	DefinitionFile(ctx context.Context, svc conf.Service) (XMLFile, error)
	// CompleteArrival gives a domain that was migrated to this node the state that a manual migration does
	// not transfer: the checkpoints and snapshots of r, and its persistent definition.
	CompleteArrival(ctx context.Context, svc conf.Service, r Record) error
	// Define gives libvirt the definition of a stopped VM.
	Define(ctx context.Context, svc conf.Service, definition string) error
	// RemoveState undefines a stopped domain and deletes the given state files. The domain stays
	// defined if the XML file that cluster.conf names is libvirt's own file for it.
	RemoveState(ctx context.Context, svc conf.Service, states []*State) error
}

// Local is the state of a VM on this node.
type Local struct {
	Record
	Exists  bool // libvirt knows the domain
	Running bool
	Paused  bool
	// InTransition is set while libvirt is starting, migrating or snapshotting the domain; the record is then empty.
	InTransition bool
	// Modified is when the domain was last edited, or the present time for a running VM, in
	// Unix milliseconds; 0 if unknown.
	Modified int64
	// Saved is when libvirt saved the memory of the stopped domain, in Unix milliseconds, or 0.
	Saved int64
	// OtherName is the name of another domain that has the recorded UUID (that of `base` in Host.ReadState).
	OtherName string
	// Unexamined is set if the storage has not responded in time, so that Chains may be outdated.
	Unexamined bool
	// Unreadable is the error from reading the UEFI variables or the TPM state. If it is set, the unreadable
	// state is reported as missing.
	Unreadable error
}

// Keeper copies the state of VMs between this node's libvirt and its record store.
type Keeper struct {
	Host  Host
	Store *Store
	Conf  *conf.Config
	// Legacy returns a definition that release 0.2.0 stored, and the modification time of its file.
	Legacy func(svc *conf.Service) (definition string, modified int64)
	Warn   func(text string, args ...any)
	// Ignores is told of a definition that an administrator has made on this node, and that the record overrules. It may be nil.
	Ignores func(service, copyID string)
	// Unwatched explains, by service name, why Prepare must not use a record: the VM has been outside cluster.conf,
	// and the holder has not looked at it since.
	Unwatched map[string]string
}

// Definition returns the definition that this node has stored for a VM, if any.
func (k Keeper) Definition(svc *conf.Service) string {
	// A legacy file takes precedence. It is removed whenever a record is stored, so one that exists is newer.
	if definition, _ := k.Legacy(svc); definition != "" {
		return definition
	}
	return k.newest(svc).Definition
}

// NeedsDefinition reports whether a VM that is off has a definition in libvirt, unless somebody has removed that. A VM that
// was renamed has it under its new name, which Prepare explains.
func (k Keeper) NeedsDefinition(svc *conf.Service) bool {
	c := k.newest(svc)
	renamed := k.Store.otherName(svc.FullName(), fingerprint{UUID: c.UUID}, c.Version) != ""
	return svc.VM.XMLFile == "" && svc.VM.Path == "" && !c.Transient && !renamed
}

// newest returns the newest stored generation, or an empty Copy if that is unreadable.
func (k Keeper) newest(svc *conf.Service) Copy {
	c, err := k.Store.Newest(svc.FullName())
	if err != nil {
		k.Warn("cannot read the VM record; requesting it from another node", "service", svc.FullName(), "err", err)
		return Copy{}
	}
	return c
}

// read returns the state of a VM on this node. If the local domain is a different VM with the same name, the
// disks recorded in `base` are dropped. Record.guarding keeps those that its definition endangers.
func (k Keeper) read(ctx context.Context, svc conf.Service, base Record) (Local, error) {
	local, err := k.Host.ReadState(ctx, svc, base)
	if err == nil && local.Exists && !local.InTransition && !base.describes(local.UUID) {
		disks, former := base.guarding(local.Definition)
		base.Disks, base.File = disks, FileState{Node: base.File.Node, UUID: base.File.UUID, Named: base.File.Named, Former: former}
		base.Drives, base.Cards, base.Chains = nil, nil, Chains{}
		if local.Running { // the places describe the disks of the former VM
			base.Storage = nil
		}
		local, err = k.Host.ReadState(ctx, svc, base)
	}
	local.Storage = base.Storage
	local.followFile(base)
	return local, err
}

// containedIn reports whether replacing the local state with r loses nothing.
func (l Local) containedIn(r Record) bool {
	state := func(local, recorded *State) bool {
		return !local.Exists() || local.Supersedes(recorded) || local.SameContent(recorded)
	}
	subset := func(local, recorded []Snapshot) bool {
		return !slices.ContainsFunc(local, func(s Snapshot) bool { return !slices.Contains(recorded, s) })
	}
	sameFiles := state(l.NVRAM, r.NVRAM) && state(l.TPM, r.TPM)
	sameDomain := l.Definition == r.Definition && subset(l.Snapshots, r.Snapshots) && subset(l.Checkpoints, r.Checkpoints)
	return sameFiles && (!l.Exists || sameDomain)
}

// SameContent reports whether both states exist and have equal files.
func (s *State) SameContent(other *State) bool {
	return s.Exists() && other.Exists() && maps.EqualFunc(s.Files, other.Files, bytes.Equal)
}

// variablesFor returns the recorded UEFI variables, or nil if definition creates its variable store from a
// different template.
func (r Record) variablesFor(definition string) *State {
	if definition == r.Definition {
		return r.NVRAM
	}
	before, _ := domxml.Parse(r.Definition) // an invalid definition has no template
	now, _ := domxml.Parse(definition)
	if a, b := before.OS.NVRAM.Template, now.OS.NVRAM.Template; a != "" && b != "" && a != b {
		return nil
	}
	return r.NVRAM
}

// orRecorded chooses between the local and the recorded UEFI variables or TPM state. It returns the recorded
// state if the VM has the device but its local files are missing, and otherwise the local state. libvirt
// deletes the files after a migration, and a power failure can leave them empty. If the paths differ, the
// local state is returned: the VM uses a new state file, which libvirt creates.
func orRecorded(local, recorded *State) *State {
	if local != nil && !local.Exists() && recorded.Exists() && local.Path == recorded.Path {
		return recorded
	}
	return local
}

// newerState is like orRecorded, but also prefers the recorded state if it is newer. It is for a node that
// is not known to have run the VM last.
func newerState(local, recorded *State) *State {
	if local.Exists() && recorded.Exists() && local.Path == recorded.Path && local.Modified < recorded.Modified {
		local = &State{Path: local.Path}
	}
	return orRecorded(local, recorded)
}
