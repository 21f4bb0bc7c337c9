package hypervisor

import (
	"context"
	"errors"
	"slices"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// libvirt cannot change the error policy of a running guest, so each new QEMU gets domxml.PauseOnErrors.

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
	pausing := domxml.PauseOnErrors(texts.live)
	if err != nil || pausing == texts.live {
		return err
	}
	p.DestXMLSet, p.DestXML = true, pausing
	p.PersistXMLSet, p.PersistXML = m.Defined, domxml.PauseOnErrors(texts.next)
	g.conditions = append(g.conditions, condition{subject: "the disks", decisive: true, check: func(ctx context.Context) error {
		live, err := h.liveDefinition(ctx, here, m.Name)
		if err == nil && !slices.Equal(domxml.DisksOf(live), domxml.DisksOf(before)) {
			return errors.New("a disk of the guest has changed")
		}
		return nil // libvirt reports the end of the guest itself
	}})
	return nil
}

// keepErrorPolicy stores the default error policy in the definition, so that a start by another program has it too. After a
// failed start, that change would pass for an administrator's edit.
func (h *Host) keepErrorPolicy(l *link, name, definition string) {
	if pausing := domxml.PauseOnErrors(definition); pausing != definition {
		d, err := define(l, name, source{xml: pausing})
		if err != nil {
			h.note(name, "cannot add error_policy to the definition: "+err.Error())
			return
		}
		d.Free()
	}
}
