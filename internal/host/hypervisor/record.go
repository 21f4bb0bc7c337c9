package hypervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// onState runs f with a timeout. f reads or changes the state of one VM: its definition, UEFI variables, TPM
// state or snapshot metadata. Calls for the same VM run one at a time, and do not hold up its status checks.
func onState[T any](ctx context.Context, c *conn, name string, f func(context.Context, *link) (T, error)) (T, error) {
	// Probe first: if libvirtd hangs on this VM, do not leave a second call waiting for it.
	exists := withDomain(name, func(*libvirt.Domain) (none T, err error) { return none, nil })
	if none, err := query(ctx, c, name, exists); isUnanswered(err) {
		return none, err
	}
	return query(ctx, c.state, name, f)
}

// changeState is onState for a function without a result.
func (h *Host) changeState(ctx context.Context, svc conf.Service, f func(context.Context, *link) error) error {
	c, err := h.daemonFor(svc)
	if err == nil {
		_, err = onState(ctx, c, svc.Name, func(ctx context.Context, l *link) (struct{}, error) { return struct{}{}, f(ctx, l) })
	}
	return err
}

// ReadState implements vmrecord.Host.
func (h *Host) ReadState(ctx context.Context, svc conf.Service, base vmrecord.Record) (vmrecord.Local, error) {
	c, err := h.daemonFor(svc)
	if err != nil {
		return vmrecord.Local{}, err
	}
	return onState(ctx, c, svc.Name, func(ctx context.Context, l *link) (vmrecord.Local, error) {
		var live *domxml.Document
		local, err := withDomain(svc.Name, func(d *libvirt.Domain) (local vmrecord.Local, err error) {
			local, live, err = h.readDomain(l, d, svc, base)
			return local, err
		})(ctx, l)
		if isNoDomain(err) {
			local, live, err = vmrecord.Local{Record: base}, nil, nil
		}
		if err != nil || local.Definition == "" {
			return local, err
		}
		if !local.Exists || !domxml.SameUUID(local.UUID, base.UUID) {
			local.OtherName = nameOfUUID(l, base.UUID)
		}
		if live == nil {
			local.Disks, local.Drives, local.Cards, local.Chains = remainingDisks(base), base.Drives, base.Cards, base.Chains
			if live, err = domxml.Open(local.Definition); err != nil {
				return local, err
			}
			followUnseenCommits(&live.Domain, &local.Record)
		} else {
			h.followChains(ctx, c, &live.Domain, &local, base)
		}
		nvram, tpm := nvramPath(live.Domain, svc.Name), tpmPath(live.Domain, local.UUID)
		if !local.Exists && local.OtherName != "" { // the files belong to the domain named OtherName
			local.NVRAM, local.TPM = absent(base.NVRAM), absent(base.TPM)
			return local, nil
		}
		h.files.track(svc.Name, nvram, tpm) // start watching before reading, so that no change is missed
		for _, s := range []struct {
			path string
			to   **vmrecord.State
		}{{nvram, &local.NVRAM}, {tpm, &local.TPM}} {
			if *s.to, err = readStateFiles(s.path); errors.Is(err, vmrecord.ErrUnrecordable) {
				return local, err
			} else if err != nil {
				*s.to, local.Unreadable = &vmrecord.State{Path: s.path}, err
			}
		}
		return local, nil
	})
}

// absent returns a State with the recorded path and no files, which means that this node lacks the files.
func absent(recorded *vmrecord.State) *vmrecord.State {
	if recorded == nil {
		return nil
	}
	return &vmrecord.State{Path: recorded.Path}
}

// readDomain reads the parts of a VM's state that libvirt's API provides. The second result is the live
// definition, or nil if the domain is not running or is in transition.
func (h *Host) readDomain(l *link, d *libvirt.Domain, svc conf.Service, base vmrecord.Record) (local vmrecord.Local, live *domxml.Document, err error) {
	m, err := read(d)
	if err != nil {
		return local, nil, err
	}
	local = vmrecord.Local{Exists: true, Running: m.Running, Paused: m.State == "paused", Modified: lastEdit(m.Name), Saved: lastSave(m)}
	if local.InTransition = m.InTransition(); local.InTransition {
		return local, nil, nil
	}
	local.UUID, local.Libvirt = m.UUID, base.Libvirt
	if m.Defined {
		if local.Definition, err = persistentXML(d); err != nil {
			return local, nil, err
		}
	}
	local.Metadata, err = h.completeMetadata(d, m)
	if err != nil && (m.Reason == "saving" || m.Reason == "creating snapshot") { // libvirt cannot list an unfinished snapshot
		return vmrecord.Local{Exists: true, Running: true, InTransition: true}, nil, nil
	}
	if err != nil || !m.Running {
		return local, nil, err
	}
	local.Modified = time.Now().UnixMilli()
	local.Libvirt, err = l.GetLibVersion()
	if err != nil {
		return local, nil, err
	}
	if local.Transient = !m.Defined; local.Transient {
		if local.Definition, err = d.GetXMLDesc(libvirt.DOMAIN_XML_INACTIVE | libvirt.DOMAIN_XML_SECURE | libvirt.DOMAIN_XML_MIGRATABLE); err != nil {
			return local, nil, err
		}
		local.Definition = domxml.Portable(local.Definition)
	}
	text, err := d.GetXMLDesc(libvirt.DOMAIN_XML_SECURE)
	if err == nil {
		live, err = domxml.Open(text)
	}
	if err != nil {
		return local, nil, err
	}
	if live.ID == "" { // the domain has just stopped, so text is its inactive definition
		local.Running = false
		return local, nil, nil
	}
	file, _ := readDefinition(svc) // the error is ignored: the next start reports an unreadable file
	configured, err := domxml.Open(cmp.Or(file, local.Definition))
	if err != nil {
		configured = live
	}
	h.nameVolumes(l, live, configured)
	local.Disks = vmrecord.RunningDisks(live, configured, base.Disks)
	local.Drives, local.Cards, local.LeftOut = base.Drives, live.Cards(), live.LeftOut()
	if file != "" || m.Defined { // otherwise the definition is that of the running guest
		local.Drives = vmrecord.RunningDrives(live, configured, base.Drives)
	}
	h.markSlice(m.Name, live, local.Disks)
	return local, live, nil
}

// remainingDisks drops the disks whose overlay was merged and deleted while the VM was stopped.
// An overlay counts as deleted only if its backing file is in the same directory and on the recorded storage,
// because the storage may just be unmounted.
func remainingDisks(r vmrecord.Record) []vmrecord.Disk {
	return slices.DeleteFunc(slices.Clone(r.Disks), func(d vmrecord.Disk) bool {
		if len(d.Backing) == 0 || filepath.Dir(d.Source) != filepath.Dir(d.Backing[0]) {
			return false
		}
		_, overlayErr := os.Stat(d.Source)
		backing, err := os.Stat(d.Backing[0])
		if !errors.Is(overlayErr, fs.ErrNotExist) || err != nil || !backing.Mode().IsRegular() {
			return false
		}
		found, err := storageOf(d.Backing[0])
		return err == nil && r.Storage.Check(d.Source, found) == nil
	})
}

// lastEdit returns when libvirt last wrote the definition of a domain, in milliseconds; 0 if unknown.
func lastEdit(name string) int64 {
	info, err := os.Stat(filepath.Join(definitionDir, name+".xml"))
	if err != nil {
		return 0
	}
	return info.ModTime().UnixMilli()
}

// nameOfUUID returns the name of the domain with a UUID, if any.
func nameOfUUID(l *link, uuid string) string {
	if uuid == "" {
		return ""
	}
	d, err := l.LookupDomainByUUIDString(uuid)
	if err != nil {
		return ""
	}
	defer d.Free()
	name, _ := d.GetName() // GetName does not contact libvirtd
	return name
}

// DefinitionFile implements vmrecord.Host.
func (h *Host) DefinitionFile(ctx context.Context, svc conf.Service) (vmrecord.XMLFile, error) {
	s, err := h.fileSource(ctx, svc)
	return s.xmlFile(), err
}

// InstallState implements vmrecord.Host.
func (h *Host) InstallState(ctx context.Context, svc conf.Service, r vmrecord.Record) error {
	return h.changeState(ctx, svc, func(ctx context.Context, l *link) error {
		h.broken.Delete(svc.Name) // the images may have been restored with their bitmaps
		present, err := withDomain(svc.Name, readMetadata)(ctx, l)
		if err = ignore(err, libvirt.ERR_NO_DOMAIN); err != nil {
			return err
		}
		if err := errors.Join(writeStateFiles(r.NVRAM), writeStateFiles(r.TPM)); err != nil {
			return err
		}
		if slices.Equal(present.Snapshots, r.Snapshots) && slices.Equal(present.Checkpoints, r.Checkpoints) {
			return h.writePending(svc.Name, r.UUID, vmrecord.Metadata{})
		}
		if err := h.writePending(svc.Name, r.UUID, r.Metadata); err != nil {
			return err
		}
		return domainCall(svc.Name, func(d *libvirt.Domain) error { return deleteMetadata(d, present) })(ctx, l)
	})
}

// CompleteArrival implements vmrecord.Host. It saves the snapshot and checkpoint metadata to a file (see
// pendingMetadata); the next ReadState defines it in libvirt.
func (h *Host) CompleteArrival(ctx context.Context, svc conf.Service, r vmrecord.Record) error {
	var booted atomic.Bool
	err := h.changeState(ctx, svc, func(ctx context.Context, l *link) error {
		m, err := withDomain(svc.Name, read)(ctx, l)
		if err != nil {
			return err
		}
		booted.Store(m.Reason == "booted")
		if file, _ := readDefinition(svc); !m.Defined && !r.Transient && file == "" {
			d, err := define(l, svc.Name, source{xml: r.Definition})
			if err != nil {
				return err
			}
			d.Free()
		}
		return h.writePending(svc.Name, r.UUID, r.Metadata)
	})
	if err == nil && booted.Load() && len(r.Checkpoints) > 0 { // a manual start has not checked them
		h.definePending(ctx, h.at(svc.Name)[0], svc.Name)
		h.DropBrokenCheckpoints(ctx, svc.Name)
	}
	return err
}

// Define implements vmrecord.Host.
func (h *Host) Define(ctx context.Context, svc conf.Service, definition string) error {
	return h.changeState(ctx, svc, func(ctx context.Context, l *link) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		d, err := define(l, svc.Name, source{xml: definition})
		if err == nil {
			d.Free()
		}
		return err
	})
}

// RemoveState implements vmrecord.Host.
func (h *Host) RemoveState(ctx context.Context, svc conf.Service, states []*vmrecord.State) error {
	const flags = libvirt.DOMAIN_UNDEFINE_SNAPSHOTS_METADATA | libvirt.DOMAIN_UNDEFINE_CHECKPOINTS_METADATA |
		libvirt.DOMAIN_UNDEFINE_MANAGED_SAVE | libvirt.DOMAIN_UNDEFINE_KEEP_NVRAM | libvirt.DOMAIN_UNDEFINE_KEEP_TPM
	return h.changeState(ctx, svc, func(ctx context.Context, l *link) error {
		keep := namesLibvirtFile(svc)
		err := domainCall(svc.Name, func(d *libvirt.Domain) error {
			if active, err := d.IsActive(); err != nil || active {
				return err
			}
			if keep {
				return forgetState(d)
			}
			return d.UndefineFlags(flags)
		})(ctx, l)
		if err != nil {
			return err
		}
		m, err := withDomain(svc.Name, read)(ctx, l)
		if kept := keep && err == nil && !m.Running; !kept && !isNoDomain(err) {
			return cmp.Or(err, fmt.Errorf("VM %q is in use on this node", svc.Name))
		}
		h.residents.remove(svc.Name)
		err = h.writePending(svc.Name, "", vmrecord.Metadata{})
		for _, s := range states {
			err = errors.Join(err, removeStateFiles(s))
		}
		return err
	})
}

// forgetState removes from a stopped domain what undefining it would remove, except the definition.
func forgetState(d *libvirt.Domain) error {
	present, err := readMetadata(d)
	if err != nil {
		return err
	}
	saved, err := d.HasManagedSaveImage(0)
	if saved { // ManagedSaveRemove would fail if there were no image
		err = d.ManagedSaveRemove(0)
	}
	return errors.Join(err, deleteMetadata(d, present))
}
