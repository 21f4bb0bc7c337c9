package mirror

import (
	"context"

	"fangnetz/internal/host/drbd"
)

// systemd-networkd and NetworkManager remove an address with the carrier of its link. DRBD then stops connecting for
// good, and drbdadm refuses each command that involves the network. The Keeper treats that as a broken link.

// followAddress returns the mark after a reading of the address, which must follow that of DRBD.
func followAddress(m drbd.Mark, id int64, s drbd.State) drbd.Mark {
	m.Steady = id != 0 && id == m.Address
	wasMissing := id == 0 || m.Address != 0 && !m.Steady
	m.Unbound = m.Unbound || wasMissing && !m.Parked
	m.Address, m.Parked = id, s.StandAlone && !m.Unbound && !m.Unsettled
	return m
}

func (k *Keeper) addressID(r *resource) int64 {
	return k.System.AddressID(k.read(r).config.Self.Address.IP)
}

// raiseUnbound brings a resource up without its connection.
func (k *Keeper) raiseUnbound(ctx context.Context, r *resource, f facts) error {
	k.update(r, func() { r.mark.Unbound = true })
	if f.Up && f.Disk != drbd.Diskless {
		return nil
	}
	for _, command := range []string{"new-resource", "new-minor", "attach"} {
		if err := k.admin(ctx, r, command); err != nil {
			return err
		}
	}
	return nil
}
