package hypervisor

import (
	"context"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
)

// MakePersistent defines a transient domain from its running configuration, so that libvirt keeps it after a
// shutdown. It leaves an existing definition unchanged. It reports whether the domain is running.
func (h *Host) MakePersistent(ctx context.Context, svc conf.Service) (running bool, err error) {
	c, err := h.daemonFor(svc)
	if err != nil {
		return false, err
	}
	if m, _, _ := h.lookup(ctx, c, svc.Name); m.Forgotten() {
		return true, errForgotten
	}
	return onState(ctx, c, svc.Name, func(ctx context.Context, l *link) (bool, error) {
		return withDomain(svc.Name, func(d *libvirt.Domain) (bool, error) {
			m, err := read(d)
			if err != nil || m.Defined {
				return m.Running, err
			}
			text, err := persistentXML(d)
			if err != nil {
				return false, err
			}
			if err := ctx.Err(); err != nil {
				return false, err
			}
			defined, err := l.DomainDefineXML(text)
			if err != nil {
				return false, err
			}
			return m.Running, defined.Free()
		})(ctx, l)
	})
}
