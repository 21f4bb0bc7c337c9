package readiness

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"fangnetz/internal/model/domxml"
)

// secrets checks that libvirt has the secrets for encrypted disks, storage logins and encrypted TPM state.
func (c *vmCheck) secrets(ctx context.Context) {
	var all []domxml.Secret
	var logins []domxml.Login
	for i := range c.domain.Disks {
		for d := &c.domain.Disks[i]; d != nil; d = d.Backing {
			all, logins = slices.Concat(all, d.Encryption, d.Source.Encryption), slices.Concat(logins, d.Auth, d.Source.Auth)
		}
	}
	for _, d := range c.domain.HostDevices {
		logins = append(logins, d.Source.Auth...)
	}
	for _, l := range logins {
		all = append(all, l.Secret)
	}
	for _, t := range c.domain.TPMs {
		if uuid := t.Backend.Encryption.Secret; uuid != "" {
			all = append(all, domxml.Secret{UUID: uuid})
		}
	}
	for _, s := range all {
		err := cachedError(c, "secret", s, func() error { return c.libvirt.Secret(ctx, s) })
		command := "virsh secret-set-value " + quote(cmp.Or(s.UUID, "UUID")) + " --interactive"
		if errors.Is(err, Undefined) {
			command = "virsh secret-define FILE; " + command
		}
		c.require(err, need("secret", cmp.Or(s.UUID, s.Usage)), command)
	}
}
