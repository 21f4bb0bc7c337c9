package vmrecord

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// fingerprint identifies a VM independently of its name. It is stored in the header of a record file, so
// that the store can index it without decoding the payload.
type fingerprint struct {
	UUID   string   `json:",omitempty"`
	Images []string `json:",omitempty"` // the disks, as the VM's definition names them
}

func (r Record) fingerprint() fingerprint {
	f := fingerprint{UUID: r.UUID}
	for _, d := range r.Disks {
		if !d.Hotplugged {
			f.Images = append(f.Images, cmp.Or(d.Outdated, d.Source))
		}
	}
	return f
}

// matches reports whether two fingerprints identify the same VM. It compares the UUIDs, or the first disks if
// f has no UUID.
func (f fingerprint) matches(recorded fingerprint) bool {
	if f.UUID != "" {
		return domxml.SameUUID(f.UUID, recorded.UUID)
	}
	return len(f.Images) > 0 && len(recorded.Images) > 0 && f.Images[0] == recorded.Images[0]
}

// otherName looks for records of the VM with fingerprint f that are stored under another service name, and
// returns the full name of the newest. It returns "" if none is newer than `own`, this service's record.
func (s *Store) otherName(service string, f fingerprint, own cluster.RecordVersion) (name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := own.Modified
	for other, recorded := range s.fingerprints {
		if modified := s.stored[other].Modified; other != service && modified > latest && f.matches(recorded) {
			name, latest = other, modified
		}
	}
	return name
}

// inherited returns the record that a renamed VM had under its former name, if any. It applies to VMs that
// are created from a file (xmlfile or path in cluster.conf). libvirt knows nothing about such a VM while it is
// stopped, so `virsh domrename` cannot carry its state over.
func (k Keeper) inherited(ctx context.Context, svc conf.Service, own cluster.RecordVersion) (r Record, former string, err error) {
	file, err := k.Host.DefinitionFile(ctx, svc)
	if file.Text == "" || err != nil {
		return r, "", err
	}
	domain, err := domxml.Open(file.Text)
	if err != nil {
		return r, "", err
	}
	f := Record{UUID: domain.UUID, Disks: RunningDisks(domain, domain, nil)}.fingerprint()
	if former = k.Store.otherName(svc.FullName(), f, own); former == "" || k.Conf.Service(former) != nil {
		return r, "", nil
	}
	c, err := k.Store.Newest(former)
	if err != nil {
		return r, "", err
	}
	c.Definition = file.Text
	local, err := k.Host.ReadState(ctx, svc, c.Record)
	if err != nil {
		return r, "", err
	}
	// The default NVRAM path contains the VM's name, so switch to the path for the new name.
	if local.NVRAM != nil && c.NVRAM != nil {
		c.NVRAM.Path = local.NVRAM.Path
	}
	r, err = c.ForFile(file, k.Store.local)
	return r, former, err
}

// checkNotRenamed refuses to start a renamed VM under its old name, because the VM could then be active
// twice.
func (k Keeper) checkNotRenamed(svc conf.Service, local Local, c Copy) error {
	current := local.OtherName
	if current == "" && !local.Exists && !c.Transient {
		current = strings.TrimPrefix(k.Store.otherName(svc.FullName(), fingerprint{UUID: c.UUID}, c.Version), "vm:")
	}
	if current == "" {
		return nil
	}
	return fmt.Errorf("the VM with UUID %s is now named %q; correct the name in cluster.conf, or define a new VM named %q", c.UUID, current, svc.Name)
}
