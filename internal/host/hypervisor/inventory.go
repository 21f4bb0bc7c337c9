package hypervisor

import (
	"context"
	"encoding/xml"
	"errors"
	"path/filepath"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// Inventory returns the interface through which the readiness check queries the VM's libvirtd.
func (h *Host) Inventory(svc conf.Service) (readiness.Libvirt, error) {
	c, err := h.daemonFor(svc)
	return inventory{h, c}, err
}

// inventory implements readiness.Libvirt. The readiness check sets the timeouts of its calls.
type inventory struct {
	h *Host
	c *conn
}

// inquire runs f on a libvirt connection until ctx ends. If libvirt replies that an object does not exist,
// the error is a readiness.Unmet: the requirement is known not to be met.
func inquire[T any](ctx context.Context, i inventory, f func(*link) (T, error)) (T, error) {
	v, err := do(ctx, i.c, 0, func(_ context.Context, l *link) (T, error) { return f(l) })
	if refusal, ok := errors.AsType[fault](err); ok {
		switch refusal.code {
		case libvirt.ERR_NO_STORAGE_POOL, libvirt.ERR_NO_NETWORK, libvirt.ERR_NO_NWFILTER, libvirt.ERR_NO_SECRET:
			err = readiness.Undefined
		case libvirt.ERR_NO_STORAGE_VOL:
			err = readiness.Missing
		}
	}
	return v, err
}

// inquiries allows one query at a time per domain. It is global because each readiness check opens its own
// Host.
var inquiries gate

// inquireDomain looks up a domain for a periodic query and passes it to f. It allows one query at a time per
// domain: while libvirtd keeps a domain locked on hung storage, each further lookup would occupy one of its
// workers.
func inquireDomain[T any](ctx context.Context, i inventory, vm string, f func(*libvirt.Domain) (T, error)) (T, error) {
	return do(ctx, i.c, 0, func(ctx context.Context, l *link) (none T, _ error) {
		leave, err := inquiries.enter(ctx, i.c.uri+" "+vm, i.c.limits.ask)
		if err != nil {
			return none, err
		}
		defer leave()
		return withDomain(vm, f)(ctx, l)
	})
}

// unavailable turns a lost or refused connection into readiness.Unmet.
func unavailable(ctx context.Context, err error) error {
	if isUnanswered(err) && ctx.Err() == nil {
		return readiness.Unmet("is not available: " + err.Error())
	}
	return err
}

func (i inventory) Ping(ctx context.Context) error {
	_, err := inquire(ctx, i, (*link).GetLibVersion)
	return unavailable(ctx, err)
}

func (i inventory) HostUUID(ctx context.Context) (string, error) {
	text, err := inquire(ctx, i, (*link).GetCapabilities)
	err = unavailable(ctx, err)
	var caps struct {
		UUID string `xml:"host>uuid"`
	}
	if err == nil {
		err = xml.Unmarshal([]byte(text), &caps)
	}
	return caps.UUID, err
}

func (i inventory) Definition(ctx context.Context, vm string, live bool) (string, error) {
	flags := libvirt.DOMAIN_XML_INACTIVE
	if live {
		flags = 0
	}
	return inquireDomain(ctx, i, vm, func(d *libvirt.Domain) (string, error) { return d.GetXMLDesc(flags) })
}

func (i inventory) Domain(ctx context.Context, vm string) (uuid string, active bool, err error) {
	type identity struct {
		uuid   string
		active bool
	}
	found, err := inquireDomain(ctx, i, vm, func(d *libvirt.Domain) (id identity, err error) {
		if id.uuid, err = d.GetUUIDString(); err == nil {
			id.active, err = d.IsActive()
		}
		return id, err
	})
	forgotten := err == nil && !found.active && i.c.pidDir != "" && qemuproc.PID("", vm) != 0
	return found.uuid, found.active || forgotten, ignore(err, libvirt.ERR_NO_DOMAIN)
}

func (i inventory) Pool(ctx context.Context, name string) (readiness.Object, error) {
	return inquire(ctx, i, func(l *link) (o readiness.Object, err error) {
		p, err := l.LookupStoragePoolByName(name)
		if err != nil {
			return o, err
		}
		defer p.Free()
		if o.Active, err = p.IsActive(); err != nil {
			return o, err
		}
		if o.Autostart, err = p.GetAutostart(); err == nil {
			o.XML, err = p.GetXMLDesc(0)
		}
		return o, err
	})
}

func (i inventory) VolumePath(ctx context.Context, pool, volume string, refresh bool) (string, error) {
	return inquire(ctx, i, func(l *link) (string, error) { return volumePath(l, pool, volume, refresh) })
}

func (i inventory) Network(ctx context.Context, name string) (readiness.Object, error) {
	return inquire(ctx, i, func(l *link) (o readiness.Object, err error) {
		n, err := l.LookupNetworkByName(name)
		if err != nil {
			return o, err
		}
		defer n.Free()
		if o.Active, err = n.IsActive(); err != nil {
			return o, err
		}
		if o.Autostart, err = n.GetAutostart(); err == nil {
			o.XML, err = n.GetXMLDesc(0)
		}
		return o, err
	})
}

func (i inventory) Filter(ctx context.Context, name string) (string, error) {
	return inquire(ctx, i, func(l *link) (string, error) {
		f, err := l.LookupNWFilterByName(name)
		if err != nil {
			return "", err
		}
		defer f.Free()
		return f.GetXMLDesc(0)
	})
}

var secretUsages = map[string]libvirt.SecretUsageType{
	"passphrase": libvirt.SECRET_USAGE_TYPE_VOLUME, "ceph": libvirt.SECRET_USAGE_TYPE_CEPH, "iscsi": libvirt.SECRET_USAGE_TYPE_ISCSI,
}

func (i inventory) Secret(ctx context.Context, ref domxml.Secret) error {
	hasValue, err := inquire(ctx, i, func(l *link) (_ bool, err error) {
		var s *libvirt.Secret
		if ref.UUID != "" {
			s, err = l.LookupSecretByUUIDString(ref.UUID)
		} else {
			s, err = l.LookupSecretByUsage(secretUsages[ref.Type], ref.Usage)
		}
		if err != nil {
			return false, err
		}
		defer s.Free()
		return secretHasValue(s)
	})
	if err == nil && !hasValue {
		return readiness.NoValue
	}
	return err
}

// secretHasValue reports whether a secret has a value. The API cannot answer this question for a private
// secret, so the names of libvirt's files are checked first. A persistent secret is stored as UUID.xml, with
// its value in a second file. A private ephemeral secret is assumed to have a value.
func secretHasValue(s *libvirt.Secret) (bool, error) {
	uuid, err := s.GetUUIDString()
	if err != nil {
		return false, err
	}
	if files, _ := filepath.Glob("/etc/libvirt/secrets/" + uuid + ".*"); len(files) > 0 {
		return len(files) > 1, nil
	}
	value, err := s.GetValue(0)
	clear(value)
	return !hasCode(err, libvirt.ERR_NO_SECRET), nil
}

func (i inventory) Capabilities(ctx context.Context, p readiness.Platform) (string, error) {
	text, err := inquire(ctx, i, func(l *link) (string, error) {
		return l.GetDomainCapabilities(p.Emulator, p.Arch, p.Machine, p.Type, 0)
	})
	if hasCode(err, libvirt.ERR_INVALID_ARG) {
		err = readiness.Unmet("is not available: " + err.Error())
	}
	return text, err
}

// CPUFeatures has libvirt expand the host's model. /proc/cpuinfo also has flags that no guest sees, and that differ
// between equal hosts.
func (i inventory) CPUFeatures(ctx context.Context, domainType string) ([]string, error) {
	return inquire(ctx, i, func(l *link) ([]string, error) {
		text, err := l.GetDomainCapabilities("", "", "", domainType, 0)
		if err != nil {
			return nil, err
		}
		text, err = l.BaselineHypervisorCPU("", "", "", domainType, []string{domxml.HostModel(text)}, libvirt.CONNECT_BASELINE_CPU_EXPAND_FEATURES|libvirt.CONNECT_BASELINE_CPU_MIGRATABLE)
		return domxml.RequiredFeatures(text), err
	})
}

// CompareCPU has libvirt prepare the command line of an empty VM with the CPU, which runs the checks of a start.
// virConnectCompareHypervisorCPU is stricter than a start: it refuses host features that QEMU does not report.
func (i inventory) CompareCPU(ctx context.Context, p readiness.Platform, cpu string) error {
	prepare := func(cpu string) error {
		_, err := inquire(ctx, i, func(l *link) (string, error) {
			return l.DomainXMLToNative("qemu-argv", domxml.Empty(p.Type, p.Arch, p.Machine, p.Emulator, cpu), 0)
		})
		return err
	}
	err := prepare(cpu)
	if refusal, ok := errors.AsType[fault](err); ok && !isUnanswered(err) && prepare("") == nil {
		return readiness.Unmet("is not available: " + refusal.message)
	}
	return err
}

// Disconnect is like Close, for a process that is about to exit. It waits briefly for the idle connections
// to close, because libvirtd logs an error for each one that is not closed cleanly.
func (h *Host) Disconnect() {
	defer h.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
	defer cancel()
	for _, c := range h.all() {
		c.mu.Lock()
		idle := c.idle
		c.idle = nil
		c.mu.Unlock()
		for _, l := range idle {
			withDeadline(ctx, func() (struct{}, error) { l.close(); return struct{}{}, nil })
		}
	}
}
