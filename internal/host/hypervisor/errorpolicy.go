package hypervisor

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/mounts"
)

// libvirt cannot change the error policy of a running guest, so each new QEMU gets domxml.PauseOnErrors.

// directIO returns the second argument of domxml.PauseOnErrors for a definition. Storage that hangs tells nothing.
func (h *Host) directIO(ctx context.Context, domain domxml.Domain) map[string]bool {
	direct := map[string]bool{}
	for _, d := range domain.Disks {
		if !d.Writable() || d.Source.File+d.Source.Volume == "" {
			continue
		}
		ctx, cancel := withLimit(ctx, h.limits.storage/2)
		found, _ := onStorage(ctx, h, "cache of "+d.Image(), func() (found struct{ possible, known bool }, _ error) {
			found.possible, found.known = readiness.DirectIO(d)
			return found, nil
		})
		cancel()
		if found.known {
			direct[d.Image()] = found.possible
		}
	}
	return direct
}

// keepNFSLocks lets this host's NFSv4 client take the locks on a guest's images again after its lease has expired. Linux
// would otherwise fail all requests of that guest for good. No other node can have run the guest meanwhile.
func keepNFSLocks(qemu int) {
	if setting, _ := os.ReadFile(mounts.RecoverLocks); string(setting) != "N\n" { // the file is missing without NFS
		return
	}
	table, _ := mounts.Active("") // /proc is always there
	if slices.ContainsFunc(qemuproc.OpenFiles(qemu).Paths(), func(path string) bool { return table.Of(path).Type == "nfs4" }) {
		_ = os.WriteFile(mounts.RecoverLocks, []byte("Y"), 0) // the alarm of a guest that cannot resume names the way out
	}
}

// pauseOnErrorsThere makes a migration apply the default error policy, because an adopted guest may not restart for years.
// libvirt then no longer sends the guest's own XML, so the guard refuses the switchover if a disk has changed before
// libvirt has locked the domain.
func (h *Host) pauseOnErrorsThere(ctx context.Context, here *conn, m cluster.VM, g *guard, p *libvirt.DomainMigrateParameters) error {
	before, err := h.liveDefinition(ctx, here, m.Name) // the migratable XML has hot-plugged disks in another order
	if err != nil {
		return err
	}
	texts, err := onDomain(ctx, here, h.limits.ask, m.Name, func(d *libvirt.Domain) (texts struct{ live, next string }, err error) {
		texts.live, err = d.GetXMLDesc(libvirt.DOMAIN_XML_MIGRATABLE | libvirt.DOMAIN_XML_SECURE)
		if err == nil && m.Defined {
			texts.next, err = persistentXML(d)
		}
		return texts, err
	})
	domain, _ := domxml.Parse(texts.live) // it is empty after an error
	direct := h.directIO(ctx, domain)
	pausing := forNewQEMU(ctx, texts.live, direct)
	if err != nil || pausing == texts.live {
		return err
	}
	p.DestXMLSet, p.DestXML = true, pausing
	p.PersistXMLSet, p.PersistXML = m.Defined, storedPolicy(texts.next, direct)
	g.conditions = append(g.conditions, condition{subject: "the disks", decisive: true, check: func(ctx context.Context) error {
		live, err := h.liveDefinition(ctx, here, m.Name)
		if err == nil && !slices.EqualFunc(domxml.DisksOf(live), domxml.DisksOf(before), sameDisk) {
			return errors.New("a disk of the guest has changed")
		}
		return nil // libvirt reports the end of the guest itself
	}})
	return nil
}

// sameDisk ignores the format of an empty drive. libvirt keeps that of an ejected medium until a migration begins.
func sameDisk(a, b cluster.VMDisk) bool {
	if a.Source == "" {
		a.Format = b.Format
	}
	return a == b
}

// keepErrorPolicy stores the default error policy in the definition, so that a start by another program has it too. After a
// failed start, that change would pass for an administrator's edit.
func (h *Host) keepErrorPolicy(l *link, name string, from source) {
	if pausing := storedPolicy(from.xml, from.direct); pausing != from.xml {
		d, err := define(l, name, source{xml: pausing})
		if err != nil {
			h.note(name, "cannot add error_policy to the definition: "+err.Error())
			return
		}
		d.Free()
	}
}

// storedPolicy is domxml.PauseOnErrors for a persistent definition, which keeps a cache mode that it names.
func storedPolicy(definition string, direct map[string]bool) string {
	direct = maps.Clone(direct)
	maps.DeleteFunc(direct, func(_ string, possible bool) bool { return !possible })
	return domxml.PauseOnErrors(definition, direct)
}
