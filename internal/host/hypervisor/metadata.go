package hypervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/atomicfile"
)

// readMetadata returns the snapshots and checkpoints of a domain.
func readMetadata(d *libvirt.Domain) (m vmrecord.Metadata, err error) {
	snapshots, err := d.ListAllSnapshots(libvirt.DOMAIN_SNAPSHOT_LIST_TOPOLOGICAL)
	for _, s := range snapshots {
		name, nameErr := s.GetName()
		text, xmlErr := s.GetXMLDesc(libvirt.DOMAIN_SNAPSHOT_XML_SECURE)
		current, currentErr := s.IsCurrent(0)
		m.Snapshots, err = append(m.Snapshots, vmrecord.Snapshot{Name: name, XML: text, Current: current}), errors.Join(err, nameErr, xmlErr, currentErr, s.Free())
	}
	if err = ignore(err, libvirt.ERR_NO_SUPPORT); err != nil {
		return m, err
	}
	checkpoints, err := d.ListAllCheckpoints(libvirt.DOMAIN_CHECKPOINT_LIST_TOPOLOGICAL)
	for _, c := range checkpoints {
		name, nameErr := c.GetName()
		text, xmlErr := c.GetXMLDesc(libvirt.DOMAIN_CHECKPOINT_XML_SECURE)
		m.Checkpoints, err = append(m.Checkpoints, vmrecord.Snapshot{Name: name, XML: text}), errors.Join(err, nameErr, xmlErr, c.Free())
	}
	return m, ignore(err, libvirt.ERR_NO_SUPPORT)
}

// without returns the snapshots and checkpoints of m whose names do not occur in `other`.
func without(m, other vmrecord.Metadata) vmrecord.Metadata {
	minus := func(a, b []vmrecord.Snapshot) []vmrecord.Snapshot {
		return slices.DeleteFunc(slices.Clone(a), func(s vmrecord.Snapshot) bool {
			return slices.ContainsFunc(b, func(o vmrecord.Snapshot) bool { return o.Name == s.Name })
		})
	}
	return vmrecord.Metadata{Snapshots: minus(m.Snapshots, other.Snapshots), Checkpoints: minus(m.Checkpoints, other.Checkpoints)}
}

// union returns the snapshots and checkpoints of m, followed by those of `other` that m lacks.
func union(m, other vmrecord.Metadata) vmrecord.Metadata {
	other = without(other, m)
	return vmrecord.Metadata{Snapshots: slices.Concat(m.Snapshots, other.Snapshots), Checkpoints: slices.Concat(m.Checkpoints, other.Checkpoints)}
}

// defineMetadata defines the snapshots and checkpoints of m that a domain lacks, and returns those that
// libvirt rejected.
func defineMetadata(d *libvirt.Domain, m vmrecord.Metadata) (rejected vmrecord.Metadata, failed error) {
	present, err := readMetadata(d)
	if err != nil {
		return m, err
	}
	m = without(m, present)
	for _, s := range m.Snapshots {
		flags := libvirt.DOMAIN_SNAPSHOT_CREATE_REDEFINE
		if s.Current {
			flags |= libvirt.DOMAIN_SNAPSHOT_CREATE_CURRENT
		}
		if made, err := d.CreateSnapshotXML(domxml.Portable(s.XML), flags); err == nil {
			made.Free()
		} else {
			rejected.Snapshots, failed = append(rejected.Snapshots, s), fmt.Errorf("snapshot %q: %w", s.Name, unwrapLibvirt(err))
		}
	}
	for _, c := range m.Checkpoints {
		made, err := d.CreateCheckpointXML(c.XML, libvirt.DOMAIN_CHECKPOINT_CREATE_REDEFINE)
		if hasCode(err, libvirt.ERR_XML_INVALID_SCHEMA) { // any attribute of a newer libvirt causes that
			made, err = d.CreateCheckpointXML(domxml.BareCheckpoint(c.XML), libvirt.DOMAIN_CHECKPOINT_CREATE_REDEFINE)
		}
		if err == nil {
			made.Free()
		} else {
			rejected.Checkpoints, failed = append(rejected.Checkpoints, c), fmt.Errorf("checkpoint %q: %w", c.Name, unwrapLibvirt(err))
		}
	}
	return rejected, failed
}

// deleteMetadata makes libvirt forget the snapshots and checkpoints of m, children first. It does not touch
// disk images.
func deleteMetadata(d *libvirt.Domain, m vmrecord.Metadata) error {
	for _, entry := range slices.Backward(m.Snapshots) {
		s, err := d.SnapshotLookupByName(entry.Name, 0)
		if err == nil {
			err = s.Delete(libvirt.DOMAIN_SNAPSHOT_DELETE_METADATA_ONLY)
			s.Free()
		}
		if err != nil {
			return err
		}
	}
	for _, entry := range slices.Backward(m.Checkpoints) {
		c, err := d.CheckpointLookupByName(entry.Name, 0)
		if err == nil {
			err = c.Delete(libvirt.DOMAIN_CHECKPOINT_DELETE_METADATA_ONLY)
			c.Free()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// pendingMetadata is the file format for snapshot and checkpoint metadata that belongs to a domain but is
// not in libvirt. That happens if the domain does not exist yet, is being migrated, or libvirt has
// rejected the entries. Pending entries stay in the VM's record and survive a crash of cmand.
type pendingMetadata struct {
	Format int
	UUID   string
	vmrecord.Metadata
}

const pendingFormat = 1

func (h *Host) pendingFile(name string) string {
	return filepath.Join(h.stateDir, "pending-metadata", url.PathEscape(name)+".json")
}

func (h *Host) readPending(name, uuid string) (vmrecord.Metadata, error) {
	var p pendingMetadata
	data, err := os.ReadFile(h.pendingFile(name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return p.Metadata, nil
	case err != nil:
		return p.Metadata, err
	case json.Unmarshal(data, &p) != nil || p.Format != pendingFormat:
		return vmrecord.Metadata{}, fmt.Errorf("%w: %s is not snapshot metadata in format %d", vmrecord.ErrUnrecordable, h.pendingFile(name), pendingFormat)
	case !domxml.SameUUID(p.UUID, uuid):
		return vmrecord.Metadata{}, nil
	}
	return p.Metadata, nil
}

func (h *Host) writePending(name, uuid string, m vmrecord.Metadata) error {
	file := h.pendingFile(name)
	if m.Empty() {
		if _, err := os.Stat(file); err != nil {
			return nil
		}
		return os.Remove(file)
	}
	data, err := json.Marshal(pendingMetadata{pendingFormat, uuid, m})
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700)); err != nil {
		return err
	}
	return atomicfile.Replace(file, data, 0o600)
}

// completeMetadata defines a domain's pending snapshots and checkpoints in libvirt where possible. It returns
// all of the domain's snapshots and checkpoints, including those that are still pending.
func (h *Host) completeMetadata(d *libvirt.Domain, m cluster.VM) (vmrecord.Metadata, error) {
	pending, err := h.readPending(m.Name, m.UUID)
	if err != nil {
		return pending, err
	}
	if _, migrating := h.migrating.Load(m.Name); !migrating && !pending.Empty() {
		pending.Checkpoints = h.withoutBroken(m.Name, pending.Checkpoints)
		if pending, err = defineMetadata(d, pending); err != nil {
			h.note(m.Name, fmt.Sprintf("cannot define %v; the metadata is kept in %s", err, h.pendingFile(m.Name)))
		}
		if err := h.writePending(m.Name, m.UUID, pending); err != nil {
			return pending, err
		}
	}
	present, err := readMetadata(d)
	return union(pending, present), err
}

// definePending runs completeMetadata after a start or a failed migration. A failure is harmless, because
// the next ReadState tries again.
func (h *Host) definePending(ctx context.Context, c *conn, name string) {
	onState(ctx, c, name, func(ctx context.Context, l *link) (vmrecord.Metadata, error) {
		if _, err := os.Stat(h.pendingFile(name)); err != nil {
			return vmrecord.Metadata{}, nil
		}
		return withDomain(name, func(d *libvirt.Domain) (vmrecord.Metadata, error) {
			m, err := read(d)
			if err != nil {
				return vmrecord.Metadata{}, err
			}
			return h.completeMetadata(d, m)
		})(ctx, l)
	})
}

// detachMetadata saves a domain's metadata as pending and removes its snapshot metadata from libvirt.
// libvirt refuses to migrate a domain with snapshots, and does not transfer checkpoints. The caller must
// call reattach afterwards, even after an error. reattach defines the metadata on the node that has the
// VM.
func (h *Host) detachMetadata(ctx context.Context, here, there *conn, m cluster.VM) (reattach func(ctx context.Context, arrived bool), err error) {
	h.migrating.Store(m.Name, true)
	all, err := onState(ctx, here, m.Name, withDomain(m.Name, func(d *libvirt.Domain) (vmrecord.Metadata, error) {
		all, err := h.completeMetadata(d, m)
		if err != nil || all.Empty() {
			return all, err
		}
		present, err := readMetadata(d)
		if err = errors.Join(err, h.writePending(m.Name, m.UUID, all)); err != nil {
			return all, err
		}
		return all, deleteMetadata(d, vmrecord.Metadata{Snapshots: present.Snapshots})
	}))
	return func(ctx context.Context, arrived bool) {
		h.migrating.Delete(m.Name)
		switch {
		case all.Empty():
		case !arrived:
			h.definePending(ctx, here, m.Name)
		default:
			_, err := onDomain(ctx, there, h.limits.ask, m.Name, func(d *libvirt.Domain) (vmrecord.Metadata, error) { return defineMetadata(d, all) })
			if err == nil {
				err = h.writePending(m.Name, m.UUID, vmrecord.Metadata{})
			}
			if err != nil {
				h.note(m.Name, "cannot transfer snapshot metadata with the migration; the target takes it from the VM record: "+err.Error())
			}
		}
	}, err
}
