package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// list returns the VMs of this libvirtd that match the given flags. 0 selects all VMs.
func (c *conn) list(ctx context.Context, which libvirt.ConnectListAllDomainsFlags) ([]cluster.VM, error) {
	vms, err := query(ctx, c, "", func(_ context.Context, l *link) ([]cluster.VM, error) {
		doms, err := l.ListAllDomains(which)
		if err != nil {
			return nil, err
		}
		defer func() {
			for i := range doms {
				doms[i].Free()
			}
		}()
		transient, err := transientUUIDs(l)
		if err != nil {
			return nil, err
		}
		var vms []cluster.VM
		for i := range doms {
			m, err := readState(&doms[i])
			m.Defined = !transient[m.UUID]
			if isNoDomain(err) {
				continue // the domain has disappeared since it was listed
			}
			if err != nil {
				return nil, err
			}
			vms = append(vms, m)
		}
		return vms, nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list VMs: %w", err)
	}
	return vms, nil
}

// transientUUIDs returns the UUIDs of the domains without a persistent definition. It makes one call to
// libvirtd.
func transientUUIDs(l *link) (map[string]bool, error) {
	domains, err := l.ListAllDomains(libvirt.CONNECT_LIST_DOMAINS_TRANSIENT)
	uuids := map[string]bool{}
	for i := range domains {
		uuid, uuidErr := domains[i].GetUUIDString()
		uuids[uuid], err = true, errors.Join(err, uuidErr)
		domains[i].Free()
	}
	return uuids, err
}

// lookup returns the named VM. `found` is false without an error only if libvirtd replies that there is no
// such domain.
func (c *conn) lookup(ctx context.Context, name string) (m cluster.VM, found bool, err error) {
	m, err = query(ctx, c, name, withDomain(name, read))
	switch {
	case isNoDomain(err):
		return cluster.VM{}, false, nil
	case err != nil:
		return cluster.VM{}, false, fmt.Errorf("cannot look up VM %q: %w", name, err)
	}
	return m, true, nil
}

// onDomain calls f with the named domain, with the timeout handling of `do`. f should make a single libvirt
// call.
func onDomain[T any](ctx context.Context, c *conn, limit time.Duration, name string, f func(*libvirt.Domain) (T, error)) (T, error) {
	return do(ctx, c, limit, withDomain(name, f))
}

// withDomain returns a callback that looks up the named domain and passes it to f. The callback is meant for
// the functions do and query.
func withDomain[T any](name string, f func(*libvirt.Domain) (T, error)) func(context.Context, *link) (T, error) {
	return func(ctx context.Context, l *link) (v T, err error) {
		d, err := l.LookupDomainByName(name)
		if err != nil {
			return v, err
		}
		defer d.Free()
		if err := ctx.Err(); err != nil {
			return v, err
		}
		return f(d)
	}
}

// act is like onDomain, for a function that returns only an error.
func act(ctx context.Context, c *conn, limit time.Duration, name string, f func(*libvirt.Domain) error) error {
	_, err := onDomain(ctx, c, limit, name, func(d *libvirt.Domain) (struct{}, error) { return struct{}{}, f(d) })
	return err
}

// read returns the state of d. It avoids calls that wait for the domain's job lock, which an incoming
// migration holds from beginning to end. Since libvirt 11.0, reading the XML is such a call.
func read(d *libvirt.Domain) (cluster.VM, error) {
	m, err := readState(d)
	if err == nil {
		m.Defined, err = d.IsPersistent()
	}
	return m, err
}

// readState is like `read`, but does not set VM.Defined. For a running domain it makes one call to libvirtd.
func readState(d *libvirt.Domain) (cluster.VM, error) {
	var m cluster.VM
	var err error
	if m.Name, err = d.GetName(); err != nil {
		return m, err
	}
	if m.UUID, err = d.GetUUIDString(); err != nil {
		return m, err
	}
	state, reason, err := d.GetState()
	if err != nil {
		return m, err
	}
	m.State, m.Reason = stateName(state), reasonName(state, reason)
	// A crashed domain may or may not still have a QEMU process. IsActive reports whether it has.
	if m.Running = state == libvirt.DOMAIN_RUNNING; !m.Running {
		m.Running, err = d.IsActive()
	}
	return m, err
}

// persistentXML returns the portable definition of a domain, with secrets such as VNC passwords.
func persistentXML(d *libvirt.Domain) (string, error) {
	text, err := d.GetXMLDesc(libvirt.DOMAIN_XML_INACTIVE | libvirt.DOMAIN_XML_SECURE)
	return domxml.Portable(text), err
}

// isNoDomain reports whether libvirtd replied that there is no such domain.
func isNoDomain(err error) bool { return hasCode(err, libvirt.ERR_NO_DOMAIN) }

func hasCode(err error, code libvirt.ErrorNumber) bool {
	var f fault
	if errors.As(err, &f) {
		return f.code == code
	}
	var v libvirt.Error
	return errors.As(err, &v) && v.Code == code
}
